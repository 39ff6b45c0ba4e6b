# SPDX-License-Identifier: Apache-2.0
import re
from pathlib import Path

import pytest

from coordinator.process.logging_setup import LoggingFormat
from coordinator.server.services import SERVICES, SETTINGS_READERS
from coordinator.server.settings import change_setting
from quorumseal.errors import UserFacingError
from tests.harness.operator_cli import DIRECTORY, add_setting, run_operator_command, set_up, settings

pytestmark = pytest.mark.slow

FILE = DIRECTORY / "coordinator.toml"


def write_setting(line: str) -> None:
    FILE.write_text(re.sub(f"(?m)^{line.split()[0]} .*", "", FILE.read_text()))
    add_setting(line)


def test_paths_are_relative_to_the_data_directory_and_service_tables_are_not_parsed() -> None:
    set_up()
    for line in ('publish_to = ["a", "/srv/b"]', 'database = "sqlite:///x.db"', 'log_format = "json"'):
        write_setting(line)
    add_setting('[notifications]\nanything = "goes"')
    read = settings()
    directory = DIRECTORY.absolute()
    assert read.publish_to == (directory / "a", Path("/srv/b"))
    assert read.database == str(directory / "x.db")
    assert read.high_water_mark.parent == directory
    assert read.log_format == LoggingFormat.JSON
    assert read.metrics is None


@pytest.mark.parametrize(
    "line",
    [
        'listen = "7443"',
        'listen = "a.example:70000"',
        'address = "0.0.0.0:7443"',
        'address = "a.example:7443,b.example"',
        'address = "a.example:0"',
        "log_key = []",
        "publish_to = [1]",
        "metrics = true",
        'log_format = "xml"',
        "max_calls = 0",
        "high_water_mark = 2027-01-04",
        'publish-to = "a"',
    ],
)
def test_an_invalid_setting_is_named_in_the_error(line: str) -> None:
    set_up()
    write_setting(line)
    with pytest.raises(UserFacingError, match=f"Invalid setting in .*coordinator.toml: .*{line.split()[0]}"):
        settings()


@pytest.mark.parametrize("written", ['"log.key"', "'log.key'", '[\n  "a",\n  "b",\n]'])
def test_changing_a_setting_preserves_comments_and_other_settings(written: str) -> None:
    set_up()
    write_setting(f"log_key = {written}  # mine")
    before = FILE.read_text()
    change_setting(settings().directory, "log_key", ["a\\1", 'b"'])
    assert settings().log_key == ("a\\1", 'b"')
    assert FILE.read_text() == before.replace(f"{written}  # mine", '["a\\\\1", "b\\""]  # mine')


def test_the_logs_key_opens_only_with_its_passphrase() -> None:
    Path("passphrase").write_text("correct horse\n")
    Path("passphrase").chmod(0o600)
    set_up("--passphrase-file passphrase").open_log_key("log.key")
    Path("passphrase").write_text("another\n")
    with pytest.raises(UserFacingError) as refused:
        settings().open_log_key("log.key")
    assert refused.value.code == "key.passphrase"


def test_the_artifacts_table_overrides_only_the_settings_that_it_names() -> None:
    assert set_up().artifacts.directory == DIRECTORY.absolute() / "artifacts"
    add_setting('[artifacts]\ndirectory = "/srv/files"\nkeep_days = 7')
    artifacts = settings().artifacts
    assert artifacts.directory == Path("/srv/files")
    assert artifacts.keep_days == 7
    assert artifacts.min_free_mib == 2048


@pytest.mark.parametrize(
    "line", ["keep_day = 7", "keep_days = 1000000", "min_free_mib = -1", "directory = 1"]
)
def test_an_invalid_artifacts_setting_is_named(line: str) -> None:
    set_up()
    add_setting(f"[artifacts]\n{line}")
    with pytest.raises(UserFacingError, match=line.split(maxsplit=1)[0]):
        settings()


def test_each_kind_of_file_moves_to_object_storage_separately() -> None:
    assert not set_up().s3
    add_setting('[s3]\nendpoint = "https://s3.acme.example/"\npublished = "public/acme/"')
    found = settings().s3["published"]
    assert found.location == "public/acme"
    assert found.endpoint == "https://s3.acme.example"
    assert found.region == ""
    assert settings().artifacts.bucket is None


@pytest.mark.parametrize(
    "line",
    [
        'bucket = "a"',
        'artifacts = "s3://a"',
        'published = "ab/../c"',
        'artifacts = "acme/files/private"\npublished = "acme/files"',
        'endpoint = "https://a:secret@host"',
    ],
)
def test_an_invalid_s3_setting_is_named(line: str) -> None:
    set_up()
    add_setting(f"[s3]\n{line}")
    with pytest.raises(UserFacingError, match=line.split(maxsplit=1)[0]) as raised:
        settings()
    assert "secret" not in raised.value.reason


@pytest.mark.parametrize(
    ("text", "named"),
    [
        ("[artifacts", "coordinator.toml"),
        ("[artefacts]", "artefacts"),
        ('[ci]\njob_key = "missing.key"', "missing.key"),
        ("[dashboard]\nlisen = 1", "lisen"),
        ("[notifications]\nslak = 1", "slak"),
        ("[release_key]\ncommand = 1", "command"),
        ('log_key = "missing.key"', "missing.key"),
        ('tls_key = "missing.key"', "missing.key"),
        ('database = "missing.db"', "missing.db"),
    ],
)
def test_the_check_before_a_restart_names_a_mistake_in_any_table(text: str, named: str) -> None:
    set_up()
    assert "No problems were found" in run_operator_command("coordinator run --check").text
    (add_setting if text.startswith("[") else write_setting)(text)
    refused = run_operator_command("coordinator run --check", exit_code=None)
    assert refused.exit != 0
    assert named in refused.text


def test_the_check_before_a_restart_reads_the_table_of_every_service() -> None:
    assert SETTINGS_READERS.keys() == SERVICES.keys()
