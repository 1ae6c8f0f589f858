"""Loading of pretrained models from the Hugging Face Hub."""

from typing import Any

from fieldcam.errors import InputError

IMAGENET_MEAN, IMAGENET_SD = (123.675, 116.28, 103.53), (58.395, 57.12, 57.375)
"""The normalization that these models expect, for RGB from 0 to 255."""


def load_pretrained(class_name: str, name: str, **settings: int) -> Any:  # noqa: ANN401
    """Load a model of a `transformers` class by its name on the hub, or from a folder.

    Raises:
        InputError: If the model cannot be downloaded or its files are incomplete.
    """
    import transformers  # takes seconds, so only the commands that need it import it

    transformers.logging.set_verbosity_error()  # type: ignore[no-untyped-call]
    transformers.logging.disable_progress_bar()  # type: ignore[no-untyped-call]
    try:
        model, report = getattr(transformers, class_name).from_pretrained(
            name, output_loading_info=True, dtype="float32", **settings
        )
    except Exception as error:  # The hub client and the weights reader raise unrelated types.
        raise InputError(
            f"Cannot load the model {name}: {str(error).strip().partition(chr(10))[0]}",
            "Check the network connection and the free disk space, then run the command again."
            " If a download was damaged, delete the model from the Hugging Face cache.",
        ) from error
    if report["missing_keys"]:
        raise InputError(f"{name} is not a complete {class_name}.", "Name another model.")
    return model
