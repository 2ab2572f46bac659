"""`yr new` writes projects that build and run by the commands that it prints."""

import pytest
from node import ROOT, YR, caching


@pytest.mark.parametrize("language", ["cpp", pytest.param("java", marks=pytest.mark.long)])  # Maven starts slowly
def test_a_new_project_runs(node, language, tmp_path):
    folder = tmp_path / "my project"
    _, commands = node.run(YR, "new", language, folder).split("\n", 1)
    assert node.run("sh", "-ec", commands, cwd=folder, env=caching(folder)).endswith("1 + 4 + 9 + 16 = 30\n")
    if language == "java":  # by the product's version, and in a scope that dependent projects inherit
        version = (ROOT / "VERSION").read_text().strip()
        assert f"org.yuanrong:yr-api-sdk:jar:{version}:compile" in node.run("mvn", "-B", "dependency:list", cwd=folder)


def test_nothing_is_written_after_a_mistake(node, tmp_path):
    (tmp_path / "main.cpp").write_text("mine")
    assert "not empty" in node.run(YR, "new", "cpp", tmp_path, fails=True)
    assert "not a directory" in node.run(YR, "new", "cpp", tmp_path / "main.cpp", fails=True)
    assert "cpp and java" in node.run(YR, "new", "cobol", tmp_path / "new", fails=True)
    for language, variable in [("cpp", "YR_CPP_SDK"), ("java", "YR_JAVA_RUNTIME")]:
        assert variable in node.run("env", f"{variable}=/nowhere", YR, "new", language, tmp_path / "new", fails=True)
    assert [file.read_text() for file in tmp_path.iterdir()] == ["mine"]
