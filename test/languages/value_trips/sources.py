"""Writes and compiles one build: the records of a seed in each language, with the fixed programs of testdata."""

from __future__ import annotations

import os
import shutil
from collections.abc import Callable
from functools import partial
from pathlib import Path

from node import ROOT, run
from peers import CLASS_PATH, CPP_SDK

from .model import Type

FIXED = Path(__file__).parent / "testdata"
SPELLINGS = {  # in Go, C++, Java and Python
    "bool": ("bool", "bool", "boolean", "bool"),
    "int8": ("int8", "int8_t", "byte", "int"),
    "int32": ("int32", "int32_t", "int", "int"),
    "int64": ("int64", "int64_t", "long", "int"),
    "float32": ("float32", "float", "float", "float"),
    "float64": ("float64", "double", "double", "float"),
    "text": ("string", "std::string", "String", "str"),
    "bytes": ("[]byte", "std::vector<char>", "byte[]", "bytes"),
    "time": ("time.Time", "Time", "java.time.Instant", "datetime.datetime"),
    "duration": ("time.Duration", "int64_t", "java.time.Duration", "datetime.timedelta"),
    "list": ("[]{0}", "std::vector<{0}>", "java.util.List<{0}>", "list[{0}]"),
    "optional": ("*{0}", "std::optional<{0}>", "{0}", "Optional[{0}]"),
    "map": ("map[{0}]{1}", "std::map<{0}, {1}>", "java.util.Map<{0}, {1}>", "dict[{0}, {1}]"),
}
BOXED = {"boolean": "Boolean", "byte": "Byte", "int": "Integer", "long": "Long", "float": "Float", "double": "Double"}
GO, CPP, JAVA, PYTHON = range(4)


def spell(of: Type, language: int) -> str:
    if of.kind == "record":
        return f"T{of.index}"
    parts = [spell(part, language) for part in of.parts]
    if language == JAVA:
        parts = [BOXED.get(part, part) for part in parts]
    return SPELLINGS[of.kind][language].format(*parts)


def go(records: list[Type]) -> str:
    text = 'package main\nimport ("context"; "time"; "yr/sdk/go/yr")\nvar _ time.Time\n'
    for record in records:
        n = record.index
        fields = "; ".join(f'{name.title()} {spell(part, GO)} `json:"{name}"`' for name, part in record.fields)
        text += f"""
type T{n} struct {{ {fields} }}
func show{n}(v T{n}) string {{ return show(v) }}
func make{n}(text string) T{n} {{ return parse[T{n}](text) }}
func holder{n}(context.Context) *Holder[T{n}] {{ return &Holder[T{n}]{{}} }}
func init() {{ add[T{n}]({n}); yr.Register(show{n}, make{n}, holder{n}) }}
"""
    return text


def cpp(records: list[Type], held: set[int]) -> str:
    text = '#include "peer.h"\n'
    for record in records:
        n, names = record.index, ", ".join(name for name, _ in record.fields)
        fields = " ".join(f"{spell(part, CPP)} {name}{{}};" for name, part in record.fields)
        text += f"""
struct T{n} {{ {fields} YR_STATE({names}); auto Fields() {{ return std::tie({names}); }} }};
std::string show{n}(T{n} v) {{ return Show(v); }}
T{n} make{n}(std::string text) {{ return Parse<T{n}>(text); }}
YR_INVOKE(show{n}, make{n});
static bool added{n} = Add<T{n}>({n});
"""
        if n in held:
            text += (
                f"using Holder{n} = Holder<T{n}>;\nYR_INVOKE(Holder{n}::create, &Holder{n}::Keep, &Holder{n}::Show);\n"
            )
    return text


def java(records: list[Type]) -> str:
    text = "package values;\npublic class Generated {\n"
    for record in records:
        n = record.index
        fields = " ".join(f"public {spell(part, JAVA)} {name};" for name, part in record.fields)
        text += f"""
public static class T{n} {{ {fields} }}
public static String show{n}(T{n} v) throws Exception {{ return Words.show(v); }}
public static T{n} make{n}(String text) throws Exception {{ return Words.parse(T{n}.class, text); }}
public static class Holder{n} {{
  public T{n} kept;
  public int Keep(String text) throws Exception {{ kept = make{n}(text); return Peer.save(); }}
  public String Show() throws Exception {{ return Words.show(kept); }}
}}
"""
    return text + "}\n"


def python(records: list[Type]) -> str:
    """Functions get plain data, so only tasks and actors use the classes. Each type has its own parameter there."""
    text = (FIXED / "peer.py").read_text()
    text += "import datetime\nfrom typing import Optional, Union\nfrom yr import actors\n"
    for record in records:
        n = record.index
        fields = "; ".join(f"{name}: {spell(part, PYTHON)}" for name, part in record.fields)
        text += f"\nshow{n}, make{n} = show, make\n@dataclass\nclass T{n}: {fields}\n"
    parameters = ", ".join(f"v{record.index}: Optional[T{record.index}] = None" for record in records)
    given = ", ".join(f"v{record.index}" for record in records)
    classes = ", ".join(f"T{record.index}" for record in records)
    return f"""{text}
CLASSES = {{each.__name__: each for each in ({classes})}}
@yr.task(project="values", retries=0)
def take({parameters}) -> str: return show_given({given})
@yr.task(project="values", retries=0)
def give(text: str) -> Union[{classes}]: return make(text, CLASSES)
class Desk(actors.Actor[Nothing]):
    def take(self, {parameters}) -> str: return show_given({given})
    def give(self, text: str) -> Union[{classes}]: return make(text, CLASSES)
"""


def compilers(folder: Path, records: list[Type], held: set[int]) -> list[Callable[[], object]]:
    """Writes the sources. The returned commands fill a folder for each language, and can run side by side."""
    for language in "go", "cpp", "java", "python":
        (folder / language).mkdir(parents=True)
    (folder / "generated.go").write_text(go(records))
    (folder / "generated.cpp").write_text(cpp(records, held))
    (folder / "Generated.java").write_text(java(records))
    (folder / "python" / "generated.py").write_text(python(records))
    shutil.copy(FIXED / "peer.go", folder)
    cxx = os.environ.get("CXX", "c++"), "-std=c++17", "-shared", "-fPIC", "-isystem", CPP_SDK / "include", "-I", FIXED
    go_build = "env", "CGO_ENABLED=0", "go", "build", "-trimpath", "-ldflags=-s -w"
    javac = "javac", "-J-XX:TieredStopAtLevel=1", "-proc:none", "-cp", CLASS_PATH
    commands = [
        [*cxx, folder / "generated.cpp", "-o", folder / "cpp" / "libvalues.so", "-L", CPP_SDK / "lib", "-lyr-api"],
        [*go_build, "-o", folder / "go" / "peer", folder / "peer.go", folder / "generated.go"],
        [*javac, "-d", folder / "java", folder / "Generated.java", *FIXED.glob("*.java")],
    ]
    return [partial(run, *command, cwd=ROOT, timeout=None) for command in commands]
