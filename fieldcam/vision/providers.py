"""The names of ONNX Runtime's execution providers, and the user's choice among them.

This module loads no native library, so the UI process may use it. `provider_selection` decides
which network runs where.
"""

import os
from collections.abc import Callable, Collection, Mapping
from importlib.util import find_spec

from fieldcam._util.subprocesses import run_task
from fieldcam.errors import InputError

PROVIDERS_VARIABLE = "FIELDCAM_PROVIDERS"
_SUFFIX = "ExecutionProvider"
CPU = f"CPU{_SUFFIX}"
CUDA = f"CUDA{_SUFFIX}"
TENSORRT = f"Tensorrt{_SUFFIX}"
OPENVINO = f"OpenVINO{_SUFFIX}"
OPENVINO_PLUGIN = "onnxruntime_ep_openvino"
PACKAGES = {
    CUDA: "onnxruntime-gpu",
    TENSORRT: "onnxruntime-gpu",
    f"Dml{_SUFFIX}": "onnxruntime-directml (Windows only)",
    f"CoreML{_SUFFIX}": "onnxruntime (macOS only)",
    OPENVINO: "onnxruntime-ep-openvino (Intel only)",
    f"MIGraphX{_SUFFIX}": "onnxruntime-migraphx",
}
"""The package on PyPI that has each provider."""


def format_provider(provider: str) -> str:
    """Return a provider's usual name, such as "CUDA" for "CUDAExecutionProvider"."""
    return provider.removesuffix(_SUFFIX).replace("Dml", "DirectML")


def read_requested_providers() -> list[str]:
    """Return the full names of the providers that `FIELDCAM_PROVIDERS` prefers to the CPU.

    The variable lists names in order of preference, separated by commas. A known provider may be
    written in any case and without its suffix.
    """
    full_names = {}
    for provider in CPU, *PACKAGES:
        for spelling in provider, provider.removesuffix(_SUFFIX), format_provider(provider):
            full_names[spelling.lower()] = provider
    requested = []
    for name in os.environ.get(PROVIDERS_VARIABLE, "").replace(",", " ").split():
        provider = full_names.get(name.lower(), name.removesuffix(_SUFFIX) + _SUFFIX)
        if provider == CPU:  # It runs every network, so none would get to a later provider.
            break
        requested.append(provider)
    return list(dict.fromkeys(requested))


def make_cpu_environment() -> dict[str, str]:
    """Return the variables for a worker that replaces one whose provider may have crashed it."""
    return {**os.environ, PROVIDERS_VARIABLE: ""}


def check_providers(installed: Collection[str] | None = None) -> None:
    """Raise InputError, naming the package to install, if a requested provider is missing.

    Without the `installed` providers, a subprocess asks ONNX Runtime for them.
    """
    for provider in read_requested_providers():
        if installed is None:
            installed = run_task(list_installed_providers)
        if provider in installed:
            continue
        name = format_provider(provider)
        if provider not in PACKAGES:
            raise InputError(
                f"{PROVIDERS_VARIABLE} names the unknown execution provider {name!a}.",
                f"Use one of {', '.join(map(format_provider, (CPU, *PACKAGES)))}.",
            )
        place = "beside onnxruntime" if provider == OPENVINO else "as the only onnxruntime package"
        raise InputError(
            f"The execution provider {name} is not installed. It is in the package"
            f" {PACKAGES[provider]}.",
            f"Install that {place}, or unset {PROVIDERS_VARIABLE}.",
        )


def list_installed_providers() -> list[str]:
    """Load ONNX Runtime, and return the full names of its providers."""
    import onnxruntime

    plugins = [OPENVINO] if find_spec(OPENVINO_PLUGIN) else []
    return [*onnxruntime.get_available_providers(), *plugins]


def describe_fallback(providers: Mapping[str, str]) -> str:
    """Return a warning if a result's `providers`, by network, fell back to the CPU, or else ""."""
    requested = " or ".join(map(format_provider, read_requested_providers()))
    networks = ", ".join(name for name, provider in providers.items() if provider == CPU)
    if not requested or not networks:
        return ""
    return f"The CPU runs these networks instead of {requested}: {networks}. See `fieldcam doctor`."


class FallbackWarnings:
    """A filter that passes each of a run's warnings about a fallback to the CPU only once."""

    def __init__(self) -> None:
        self._given: set[str] = set()

    def report(self, providers: Mapping[str, str], warn: Callable[[str], object]) -> None:
        """Call `warn` if a result's `providers` show a fallback that was not reported yet."""
        warning = describe_fallback(providers)
        if warning and warning not in self._given:
            self._given.add(warning)
            warn(warning)
