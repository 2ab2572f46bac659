"""What a Java, C++ or Go program uploads, and what happens if a node cannot use it."""

import json
import os
import platform
import random
import re
import shutil
import sys
import zipfile

import pytest
from machines import command, patch
from node import BRIEF_JVM, ROOT, run
from peers import CLASS_PATH, CPP_SDK

each_language = pytest.mark.parametrize("language", ["java", "cpp", "go"])


def unpacked(machines):
    """Returns the sizes of the files that the node `bare` has fetched."""
    return {
        file: file.stat().st_size for file in machines.nodes["bare"].data.glob("code/*/code/**/*") if file.is_file()
    }


def on_stale(machines, folder):
    return machines.root / "stale" / folder.name


@each_language
def test_a_running_program_keeps_its_build_and_the_next_run_gets_the_next(machines, language):
    folder = machines.install(language)
    with machines.run(command(language, folder)) as first:
        assert first("where", "bare") == "build-new on bare"
        patch(folder, b"build-new", b"build-3rd")
        assert first("where", "home") == "build-new on home"
    with machines.run(command(language, folder)) as second:
        assert second("where", "bare") == "build-3rd on bare"


@pytest.mark.edition("")
@each_language
def test_code_follows_without_an_edition(machines, language):
    with machines.run(command(language, machines.install(language))) as program:
        assert program("relay", "bare", "stale") == "build-new on stale"


@pytest.mark.parametrize("language", ["cpp", "go"])
def test_a_tenant_uploads_with_its_own_token(machines, language):
    issued = machines.nodes["home"].yr("token", "create", "--tenant", "shop", "--role", "developer", "-o", "json")
    variables = {**machines.from_afar(), "YR_TOKEN": json.loads(issued)["token"], "YR_TENANT_ID": "shop"}
    with machines.run(command(language, machines.install(language)), **variables) as program:
        assert program("where", "stale") == "build-new on stale"


@each_language
def test_a_tenants_local_program_runs_on_every_node(machines, language):
    token = machines.nodes["home"].yr("token", "create", "--tenant", "lab", "--role", "developer").strip()
    with machines.run(command(language, machines.install(language)), YR_JWT_TOKEN=token) as program:
        assert program("relay", "home", "stale") == "build-new on stale"
    assert list(machines.nodes["stale"].data.glob("code/tenants/lab/*/code/*"))


def test_go_uploads_the_code_of_other_languages(machines):
    folders = map(machines.install, ["python", "java", "cpp"])
    with machines.run([*command("go", machines.install("go")), *folders]) as program:
        for symbol in "python:work:here", "java:Main:where", "cpp::Where":
            for place in "stale", "bare":
                assert program("foreign", place, symbol) == f"build-new on {place}", symbol


def test_python_uploads_the_code_of_other_languages(machines):
    script = """if True:
        import sys, yr
        yr.init(yr.Config(load_paths=sys.argv[1:]))
        urn = "sn:cn:yrk:default:function:0-defaultservice-%s:$latest"
        for function in yr.cpp_function("Where", urn % "cpp"), yr.java_function("Main", "where", urn % "java"):
            print(yr.get(function.options(yr.InvokeOptions(custom_resources={"stale": 1})).invoke()))
    """
    printed = machines.nodes["home"].run(sys.executable, "-c", script, *map(machines.install, ["java", "cpp"]))
    assert printed == "build-new on stale\n" * 2


def test_an_edit_of_one_class_uploads_a_small_part_of_a_large_folder(machines):
    folder, seeded = machines.install("java"), random.Random(1)
    for number in range(400):
        (folder / f"Other{number}.class").write_bytes(seeded.randbytes(10_000))
    (folder / "logo.png").write_bytes(seeded.randbytes(2_000_000))
    fetched = []
    for old, new in (b"build-new", b"build-4th"), (b"build-4th", b"build-5th"):
        patch(folder, old, new)
        with machines.run(command("java", folder)) as program:
            assert program("where", "bare") == f"{new.decode()} on bare"
        fetched.append(sum(unpacked(machines).values()))
    assert 0 < fetched[1] - fetched[0] < 500_000


def test_a_jar_brings_what_its_manifest_names_but_no_hidden_files(machines):
    folder = machines.install("java")
    (folder / "prices.txt").write_text("19.90")
    (folder / ".env").write_text("secret")
    (folder / "cycle").symlink_to(folder)
    launcher = folder.with_suffix(".jar")
    with zipfile.ZipFile(launcher, "w") as jar:
        entries = f"{CLASS_PATH.as_uri()} {folder.as_uri()}/"
        jar.writestr("META-INF/MANIFEST.MF", f"Main-Class: Main\nClass-Path: {entries}\n")
    with machines.run(["java", *BRIEF_JVM, "-jar", launcher]) as program:
        assert program("where", "stale") == "build-new on stale"
        assert [program("resource", "stale", name) for name in ("prices.txt", ".env")] == ["19.90", "none"]


def test_only_the_classes_of_the_working_directory_are_uploaded(machines):
    folder = machines.install("java")
    (folder / "diary.txt").write_text("private")
    with machines.run(command("java", folder), cwd=folder) as program:
        assert [program("resource", place, "diary.txt") for place in ("home", "bare")] == ["private", "none"]


def test_classes_that_are_rebuilt_before_the_first_call_are_refused(machines):
    folder = machines.install("java")
    with machines.run(command("java", folder)) as program:
        assert program("wrap", "connected") == ""
        patch(folder, b"build-new", b"build-3rd")
        assert "Main.class has changed since YR.init" in program("where", "bare")


def test_a_library_that_only_the_node_has_is_not_loaded(machines):
    folder = machines.install("cpp")
    (on_stale(machines, folder) / "libremoved.so").write_text("would fail to load")
    with machines.run(command("cpp", folder)) as program:
        assert program("where", "stale") == "build-new on stale"


def test_a_search_path_that_would_win_over_the_upload_is_refused(machines):
    folder = machines.install("cpp")
    link = [f"-L{CPP_SDK}/lib", "-lyr-api", folder / "needed/libbuild.so.1"]
    link.append(f"-Wl,--disable-new-dtags,-rpath,{folder}/needed")
    run("c++", "-shared", ROOT / "build/behaviors.o", "-o", folder / "libmain.so", *link)
    with machines.run(command("cpp", folder)) as program:
        assert "would load this node's libbuild.so.1" in program("where", "stale")
        assert program("relay", "home", "bare") == "build-new on bare"


def build_for_another_architecture(library):
    name, number = ("arm64", 183) if platform.machine() == "x86_64" else ("amd64", 62)
    with open(library, "r+b") as file:
        file.seek(18)  # e_machine
        file.write(bytes([number]))
    return name


def test_a_wrong_architecture_is_named(machines):
    folder = machines.install("cpp")
    name = build_for_another_architecture(folder / "libmain.so")
    with machines.run(command("cpp", folder)) as program:
        assert f"{folder}/libmain.so was built for {name}, and this node is linux/" in program("where", "stale")


@pytest.mark.edition("")
def test_without_an_edition_a_node_of_another_architecture_loads_its_own_build(machines):
    folder = machines.install("cpp")
    name = build_for_another_architecture(folder / "libmain.so")
    with machines.run(command("cpp", folder)) as program:
        assert program("where", "stale") == "build-old on stale"
        assert f"was built for {name}" in program("where", "bare")


def test_a_newer_glibc_is_named(machines):
    folder = machines.install("cpp")
    library = folder / "libmain.so"
    patch(library, re.search(rb"GLIBC_2\.\d\d\0", library.read_bytes())[0], b"GLIBC_2.99\0")
    with machines.run(command("cpp", folder)) as program:
        has = platform.libc_ver()[1].partition(".")[0]
        assert f"needs GLIBC_2.99, and this node has GLIBC_{has}." in program("where", "bare")


def test_a_newer_java_is_named(machines):
    folder = machines.install("java")
    patch(folder, b"\xca\xfe\xba\xbe\0\0\0\x34", b"\xca\xfe\xba\xbe\0\0\0\x8f")
    with machines.run([*command("go", machines.install("go")), folder]) as program:
        answer = program("foreign", "bare", "java:Main:where")
    assert re.search(r"Main was compiled for Java 99, and node \S+ runs Java \d+", answer), answer


def oversized(machines, language):
    """Returns the command of a program with a sparse file that no package can hold."""
    folder = machines.install(language)
    (folder / "huge.jar").touch()
    os.truncate(folder / "huge.jar", 251 << 20)
    return [*command(language, folder), folder]


@each_language
def test_code_past_the_limits_is_an_error(machines, language):
    argv = oversized(machines, language)
    with machines.run(argv) as program:
        assert re.search("huge.jar would have more than 250 MiB.*YR_UPLOAD_CODE=0", program("where", "stale"))
    with machines.run(argv, YR_UPLOAD_CODE="0") as program:
        assert program("where", "stale") == "build-old on stale"


@pytest.mark.edition("")
def test_without_an_edition_code_past_the_limits_is_loaded_by_its_path(machines):
    with machines.run(oversized(machines, "cpp")) as program:
        assert program("where", "stale") == "build-old on stale"
        assert re.search("cannot be uploaded.*rule code-follows", program.errors())


@pytest.mark.long  # Maven fetches Spring
@pytest.mark.parametrize("version", ["2.7.18", "3.5.16"])  # their loaders have different URLs
def test_a_spring_boot_jar_runs_and_an_edit_uploads_little(machines, version):
    folder = machines.root / "home" / f"shop {version}"
    shutil.copytree(ROOT / "test/languages/boot", folder)
    fetched = [sum(unpacked(machines).values())]
    for build in "build-new", f"edited-{version}":
        patch(folder / "src", b"build-new", build.encode())
        run("mvn", "-B", "-q", "package", f"-Dboot={version}", f"-Dyr.jar={CLASS_PATH}", cwd=folder)
        with machines.run(["java", *BRIEF_JVM, "-jar", folder / "target/shop.jar"]) as program:
            assert program() == f'{{"{build}":"Hello from bare"}}'
        fetched.append(sum(unpacked(machines).values()))
    print(f"the first run uploaded {fetched[1] - fetched[0]} bytes, and the second {fetched[2] - fetched[1]}")
    assert 0 < fetched[2] - fetched[1] < 1_000_000
