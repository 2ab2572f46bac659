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


@pytest.mark.long
@pytest.mark.parametrize("installed", [True, False])
def test_a_java_project_keeps_its_jackson(node, installed, tmp_path):
    _, commands = node.run(YR, "new", "java", tmp_path).split("\n", 1)
    own = """<dependencies><dependency>
        <groupId>com.fasterxml.jackson.core</groupId><artifactId>jackson-databind</artifactId><version>2.18.3</version>
    </dependency>"""
    pom = (tmp_path / "pom.xml").read_text().replace("<dependencies>", own, 1)
    (tmp_path / "pom.xml").write_text(pom if installed else pom.replace("<missing>", "<missing>/nowhere"))
    (tmp_path / "src/main/java/app/Main.java").write_text("""
        package app;
        import org.yuanrong.api.YR;
        public class Main {
          static String[] version() {
            return new String[] {new com.fasterxml.jackson.databind.ObjectMapper().version().toString()};
          }
          public static void main(String[] args) throws Exception {
            YR.init();
            YR.put(new int[] {1}); // the SDK writes it with the program's Jackson
            System.out.println(version()[0] + " " + ((String[]) YR.get(YR.function(Main::version).invoke()))[0]);
            YR.Finalize();
          }
        }""")
    assert node.run("sh", "-ec", commands, cwd=tmp_path).endswith("2.18.3 2.18.3\n")
    mapper = b"com/fasterxml/jackson/databind/ObjectMapper.class"
    assert [jar.name for jar in tmp_path.glob("target/*.jar") if mapper in jar.read_bytes()] == [
        "jackson-databind-2.18.3.jar"
    ]


def test_nothing_is_written_after_a_mistake(node, tmp_path):
    (tmp_path / "main.cpp").write_text("mine")
    assert "not empty" in node.run(YR, "new", "cpp", tmp_path, fails=True)
    assert "not a directory" in node.run(YR, "new", "cpp", tmp_path / "main.cpp", fails=True)
    assert "cpp and java" in node.run(YR, "new", "cobol", tmp_path / "new", fails=True)
    for language, variable in [("cpp", "YR_CPP_SDK"), ("java", "YR_JAVA_RUNTIME")]:
        assert variable in node.run("env", f"{variable}=/nowhere", YR, "new", language, tmp_path / "new", fails=True)
    assert [file.read_text() for file in tmp_path.iterdir()] == ["mine"]
