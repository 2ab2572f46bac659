"""The vendors' headers, and the extras that require openYuanrong's own data system."""

import subprocess
import zipfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
PACKAGES = ROOT / "build" / "downstream"


def test_our_declarations_are_the_vendors(tmp_path):
    folders = (ROOT / "sdk/cpp", PACKAGES / "nvidia/cuda_runtime/include", PACKAGES / "torch_npu/include")
    command = ["c++", "-std=c++17", *(f"-I{folder}" for folder in folders), HERE / "declarations.cpp"]
    subprocess.run([*command, "-o", tmp_path / "check"], check=True)
    subprocess.run([tmp_path / "check"], check=True)


def test_the_empty_wheel_is_what_the_extras_require(tmp_path):
    from importlib.metadata import distributions

    from packaging.requirements import Requirement
    from packaging.utils import parse_wheel_filename

    pip = [ROOT / ".venv/bin/python", "-m", "pip", "wheel", "-q", "--no-deps", "--no-build-isolation", "--no-index"]
    subprocess.run([*pip, "-w", tmp_path, ROOT / "sdk/python/alias"], check=True)
    [wheel] = tmp_path.glob("*.whl")
    name, version, _, _ = parse_wheel_filename(wheel.name)
    required = [Requirement(text) for found in distributions(path=[str(PACKAGES)]) for text in found.requires or ()]
    ours = [requirement for requirement in required if requirement.name == name]
    assert len(ours) >= 2 and all(version in requirement.specifier for requirement in ours)
    assert all(".dist-info/" in file for file in zipfile.ZipFile(wheel).namelist())
