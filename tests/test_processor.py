from pathlib import Path

import pytest

from fieldcam._util.cpu import detect_cpu_class
from fieldcam.vision import model_registry
from fieldcam.vision.model_registry import Precision, select_precision


@pytest.mark.parametrize(
    ("flags", "known"),
    [
        ("flags : fpu avx2 avx512f avx512_vnni", "avx512_vnni"),
        ("flags : fpu avx_vnni avx2", "avx_vnni"),
        ("flags : fpu avx2 avx512f", "avx512f"),
        ("flags : fpu avx avx2", "avx2"),
        ("Features : fp asimd", ""),
    ],
)
def test_best_processor_class_is_detected(flags: str, known: str, tmp_path: Path) -> None:
    described = tmp_path / "cpuinfo"
    described.write_text(flags + "\n")

    assert detect_cpu_class(described) == known


def test_missing_cpuinfo_gives_no_class(tmp_path: Path) -> None:
    assert detect_cpu_class(tmp_path / "none") == ""


@pytest.mark.parametrize(
    ("processor", "precision"),
    [
        ("avx512_vnni", Precision.INT8),
        ("avx_vnni", Precision.INT8),
        ("avx2", Precision.INT8),
        ("", Precision.FLOAT32),
    ],
)
def test_int8_networks_are_chosen_where_they_are_fast(
    processor: str, precision: Precision, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(model_registry, "detect_cpu_class", lambda: processor)

    assert select_precision() is precision
