"""`yr actors import` from real databases. Node.js encrypts the rows, so the test shares no code with the command."""

import base64
import json
import os
import subprocess
from pathlib import Path

import pytest
from node import ROOT, run, until

DEBIAN = (ROOT / "build/tools/spawn-databases").resolve()
LIBRARIES = {"LD_LIBRARY_PATH": ":".join(map(str, DEBIAN.glob("usr/lib/*-linux-gnu")))}
KEY = base64.b64encode(bytes(range(32))).decode()
PASSWORD = "p@ss/w rd?"
TEXT = "type.googleapis.com/google.protobuf.StringValue"
WORD = '{"@type": "google.protobuf.StringValue", "value": "new"}'
ENCRYPT = """
const crypto = require("crypto"), key = Buffer.from(process.argv[1], "base64");
for (const plain of require("fs").readFileSync(0, "ascii").split(" ")) {
  const nonce = crypto.randomBytes(16), gcm = crypto.createCipheriv("aes-256-gcm", key, nonce);
  const text = Buffer.concat([gcm.setAAD(Buffer.from("AES256GCM")).update(plain, "hex"), gcm.final()]);
  console.log(Buffer.concat([Buffer.from("\\x01\\x0aAES.GCM.V1"), nonce, gcm.getAuthTag(), text]).toString("hex"));
}
"""


def encrypted(*states):
    return run("node", "-e", ENCRYPT, KEY, stdin=" ".join(state.hex() for state in states)).split()


def text(value):
    """Encodes a short StringValue."""
    return bytes([10, len(value.encode())]) + value.encode()


class Database:
    """A server with TLS and the columns of Spawn's table."""

    def __init__(self, kind, folder, background):
        self.kind, self.folder, self.rows = kind, folder, 0
        self.env = {**os.environ, **LIBRARIES}
        self.cert, self.key = folder / "cert", folder / "key"
        subject = ["-subj", "/CN=database", "-addext", "subjectAltName=IP:127.0.0.1"]
        run(
            "openssl", "req", "-x509", "-nodes", "-newkey", "rsa:2048", "-out", self.cert, "-keyout", self.key, *subject
        )
        getattr(self, f"start_{kind}")(background)

    def start_postgres(self, background):
        [programs] = DEBIAN.glob("usr/lib/postgresql/*/bin")
        user, data = ["unshare", "--map-user=1"], self.folder / "data"  # PostgreSQL refuses to run as root
        run(*user, programs / "initdb", "-N", "-Uowner", "-EUTF8", "--auth-host=scram-sha-256", data, env=self.env)
        tls = ["-l", f"--ssl_cert_file={self.cert}", f"--ssl_key_file={self.key}"]
        background(*user, programs / "postgres", "-F", "-D", data, "-k", self.folder, *tls, env=self.env)
        self.client = [programs / "psql", "-vON_ERROR_STOP=1", "-h", self.folder, "-Uowner", "postgres"]
        self.create(
            """CREATE DATABASE "eigr-functions-db"; CREATE USER admin PASSWORD '{}';""",
            """CREATE TABLE snapshots (id bigint PRIMARY KEY, actor varchar(255), system varchar(255), revision integer,
            tags jsonb, data_type varchar(255), data bytea, updated_at timestamp);""",
        )

    def start_mariadb(self, background):
        options = ["--no-defaults", f"--basedir={DEBIAN}/usr", f"--datadir={self.folder}/data"]
        run(DEBIAN / "usr/bin/mariadb-install-db", *options, "--skip-test-db", "--force", env=self.env)
        socket, tls = f"--socket={self.folder}/socket", [f"--ssl-cert={self.cert}", f"--ssl-key={self.key}"]
        options += ["--user=root", "--bind-address=127.0.0.1", "--max-allowed-packet=64M", socket, *tls]
        background(DEBIAN / "usr/sbin/mariadbd", *options, env=self.env)
        self.client = [DEBIAN / "usr/bin/mariadb", "--no-defaults", socket, "-uroot", "--default-character-set=utf8mb4"]
        self.client += ["--max-allowed-packet=64M", "mysql"]
        self.create(
            "CREATE DATABASE `eigr-functions-db` CHARACTER SET utf8mb4; CREATE USER admin IDENTIFIED BY '{}';",
            """CREATE TABLE snapshots (id bigint PRIMARY KEY, actor text, system text, revision bigint, tags json,
            data_type text, data longblob, updated_at timestamp) WITH SYSTEM VERSIONING;""",
        )

    def create(self, database, table):
        until(lambda: subprocess.run(self.client, input=b"", env=self.env, capture_output=True).returncode == 0)
        self.sql(database.format(PASSWORD))
        self.client[-1] = "eigr-functions-db"
        self.sql(f"{table} GRANT SELECT ON snapshots TO admin;")

    def sql(self, statements):
        run(*self.client, stdin=statements, env=self.env)

    def binary(self, data):
        if data is None:
            return "NULL"
        return f"'\\x{data}'" if self.kind == "postgres" else f"x'{data}'"

    def insert(self, states, system="spawn-system", year=2024):
        """Adds a row for each name, whose column `data` is given in hexadecimal."""
        values = []
        for name, data in states.items():
            self.rows += 1
            tags = '{"team": "blue"}'
            values.append(
                f"({self.rows}, '{name}', '{system}', 1, '{tags}', '{TEXT}', {self.binary(data)}, '{year}-01-01')"
            )
        self.sql(f"INSERT INTO snapshots VALUES {','.join(values)};")


@pytest.fixture(params=["postgres", "mariadb"])
def database(request, tmp_path_factory, background):
    return Database(request.param, tmp_path_factory.mktemp("db"), background)


@pytest.fixture
def run_import(node, database):
    def run_import(*options, status=0, **variables):
        env = {"SPAWN_STATESTORE_KEY": KEY, "PROXY_DATABASE_TYPE": database.kind, "PROXY_DATABASE_SECRET": PASSWORD}
        return node.yr("actors", "import", *options, env={**env, **variables}, status=status)

    return run_import


def counts(output):
    return {outcome: count for outcome, count in json.loads(output).items() if count}


def newest(node, actor):
    return json.loads(node.yr("actors", "history", actor, "-o", "json"))["items"][0]


def test_a_program_continues_with_its_states(node, database, run_import, installed, background):
    old, mike, ann, pool = encrypted(*map(text, ["old", "m", "a", "p"]))
    database.insert({"mike": old}, year=2023)
    database.insert({"mike": mike})
    assert counts(run_import("-o", "json")) == {"imported": 1, "superseded": 1}

    program = [installed("python/bin/python"), Path(__file__).parent / "testdata/spawn_app.py"]
    background(*program, "host")
    until(lambda: node.yr("actors", "types").count(":8091") == 3)
    assert '"m new"' in node.yr("actors", "call", "mike", "add", WORD, "--parent", "person")
    assert '"new"' in node.yr("actors", "call", "ann", "add", WORD, "--parent", "person")

    database.insert({"ann": ann, "pool": pool})
    output = run_import(status=1)
    assert "kept, because they have changed in yr: 1" in output
    assert "spawn-system/ann: it already has a state of its own" in output
    assert "spawn-system/pool: its type pool keeps no state" in output
    run_import("--overwrite", status=1)
    assert '"a new"' in node.yr("actors", "call", "ann", "add", WORD)
    assert '"m new new"' in node.yr("actors", "call", "mike", "add", WORD)


def test_every_row_is_accounted_for(node, database, run_import):
    names = [f"käufer {n}" for n in range(1000)]
    *small, large, later = encrypted(*map(text, names), b"\n\x80\x80\x80\x03" + b"x" * (6 << 20), text("later"))
    database.insert({**dict(zip(names, small)), "large": large, "empty": None})
    database.insert({"other": small[0]}, system="other")

    assert "decrypts none of the 1002" in run_import(status=1, SPAWN_STATESTORE_KEY="A" * 43 + "=")
    assert counts(run_import("-o", "json", "--system", "other")) == {"imported": 1}
    assert counts(run_import("-o", "json")) == {"imported": 1001, "unchanged": 2}  # an empty state needs no key
    assert counts(run_import("-o", "json")) == {"unchanged": 1003}
    saved = newest(node, "spawn-system/käufer 7")
    assert (saved["revision"], saved["state"]["value"], saved["tags"]) == (1, "käufer 7", {"team": "blue"})
    assert len(newest(node, "spawn-system/large")["state"]["value"]) == 6 << 20

    database.sql(f"UPDATE snapshots SET data = {database.binary(later)} WHERE id = 8;")
    database.insert({"flipped": f"{later[:-2]}{int(later[-2:], 16) ^ 1:02x}", "cut": later[:40], "..": later})
    output = run_import(status=1)
    assert "imported: 1\n" in output and "3 rows were not imported" in output
    assert "row 1004, actor spawn-system/flipped: SPAWN_STATESTORE_KEY does not decrypt it" in output
    assert "row 1005, actor spawn-system/cut: its column data is damaged" in output
    assert "stores these states without encryption" in output
    assert newest(node, "spawn-system/käufer 7")["state"]["value"] == "later"


def test_the_connection(database, run_import, tmp_path):
    assert "has no row to import" in run_import(status=1)
    database.insert({"ada": None})
    refusal = run_import(status=1, PROXY_DATABASE_SECRET="wrong secret")
    assert "admin@127.0.0.1" in refusal and "password" in refusal and "wrong secret" not in refusal
    assert "connection refused" in run_import(status=1, PROXY_DATABASE_PORT="1")

    (variables := tmp_path / "env").write_text(f"PROXY_DATABASE_SECRET='{PASSWORD}'\nPROXY_DATABASE_SSL=true\n")
    assert "imported: 1" in run_import("--env-file", variables, PROXY_DATABASE_SECRET="wrong")
    verified = {"PROXY_DATABASE_SSL": "true", "PROXY_DATABASE_SSL_VERIFY": "true"}
    assert "certificate" in run_import(status=1, **verified)
    run_import(**verified, SSL_CERT_FILE=str(database.cert))
