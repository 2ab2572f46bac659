"""Certificates of nodes, and of programs that connect from other machines."""

from __future__ import annotations

import dataclasses
import subprocess

import pytest
import yr

pytestmark = pytest.mark.parametrize("cluster", ["tls"], indirect=True)


@pytest.fixture
def authority(cluster):
    """The file with the authority of the cluster."""
    return str(cluster.certificates / "node" / "ca.crt")


def test_a_certificate_must_be_of_an_authority_that_the_program_believes(far, authority, binary, tmp_path):
    yr.init(dataclasses.replace(far, verify_file_path=authority))
    yr.finalize()
    subprocess.run([binary, "cert", "--dir", tmp_path, "init"], check=True, capture_output=True)
    with pytest.raises(yr.YRValueError, match=r"certificate of the node .* is not accepted"):
        yr.init(dataclasses.replace(far, verify_file_path=str(tmp_path / "ca.crt")))


def test_a_certificate_must_carry_the_name_that_is_expected(far, authority):
    with pytest.raises(yr.YRValueError, match="server_name"):
        yr.init(dataclasses.replace(far, verify_file_path=authority, server_name="other.example"))


def test_a_certificate_of_the_cluster_takes_the_place_of_the_token(far, authority, cluster):
    own = cluster.certificates / "node"
    files = yr.UserTLSConfig(authority, str(own / "module.crt"), str(own / "module.key"))
    yr.init(dataclasses.replace(far, auth_token="", enable_mtls=True, tls_config=files))
    assert yr.get(yr.put("hello")) == "hello"


def test_mutual_tls_needs_a_certificate(far):
    with pytest.raises(yr.YRValueError, match="certificate_file_path"):
        yr.init(dataclasses.replace(far, enable_mtls=True))
