# SPDX-License-Identifier: Apache-2.0
"""The subset of tar is wide enough for usual programs, and so narrow that npm and Python read it as we do."""

import io
import json
import shutil
import subprocess
import tarfile
from collections.abc import Callable
from hashlib import sha256
from pathlib import Path
from random import Random

import pytest

from signer_agent.inspection.formats.decompression import BoundedStream, UnreadableArtifactError
from signer_agent.inspection.formats.tar_archive import BLOCK, read_entries
from tests.harness.host import needs_git
from tests.signer_agent.inspection.archives import entry, record, tar, with_field
from tests.signer_agent.inspection.samples import needs, read

pytestmark = pytest.mark.slow

NAMES = ("package.json", "grüße/ü.txt", f"{'directory/' * 20}a.js", f"{'long' * 30}.js", f"{'ü' * 40}.js")
AUTHOR = "-c user.name=a -c user.email=a@example.org"
PACK_WITH_TIMES = """// as for all of @types
require("module").createRequire(process.argv[1])("tar").c({file: "../out", sync: true}, ["."])"""
WRITERS = (
    "tar cf ../out --format=gnu .",
    "tar cf ../out --format=posix .",
    pytest.param(
        f"git init -q && git add . && git {AUTHOR} commit -qm a && git archive -o ../out --format=tar HEAD",
        marks=needs_git,
    ),
    "npm pack --silent --offline --no-update-notifier --cache ../cache && mv *.tgz ../out",
    f"node -e '{PACK_WITH_TIMES}' $(realpath $(command -v npm))",
)


@needs("npm")
@pytest.mark.parametrize("command", WRITERS)
def test_archives_from_common_tar_writers_are_read_completely(
    command: str, tmp_path_factory: pytest.TempPathFactory
) -> None:
    directory = tmp_path_factory.mktemp("writer") / "package"
    for name in NAMES:
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text('{"name": "w", "version": "1.0.0"}')
    subprocess.run(["sh", "-c", command], cwd=directory, check=True)
    inventory = read((directory.parent / "out").read_bytes())
    assert not inventory.incomplete
    assert len(inventory.files) == len(NAMES)


@pytest.mark.parametrize("form", ["gnu", "posix"])
def test_a_long_name_that_is_not_ascii_is_refused_only_in_an_npm_package(form: str, tmp_path: Path) -> None:
    (tmp_path / f"{'ü' * 70}.js").touch()
    command = ["tar", "c", f"--format={form}", "."]
    assert not read(subprocess.check_output(command, cwd=tmp_path)).incomplete
    (tmp_path / "package.json").write_text("{}")
    assert "under a different name" in read(subprocess.check_output(command, cwd=tmp_path)).incomplete


FIELDS = (0, 1, 99, 100, 108, 116, 124, 135, 136, 156, 157, 257, 262, 265, 329, 337, 345, 475, 476, 500)
BYTES = (*b"\0, ,\n,/,a,\x80,\xff,-1,0o1,1_0,\0\n1".split(b","), b"\x80" + b"\x7f" * 11)
KINDS = tuple(bytes([kind]) for kind in b"\x00012345678xgXLKNDSVM")
KEYS = b"path linkpath size type mtime uid comment hdrcharset GNU.sparse.name".split()
VALUES = b",0,512,1e3,p/z,p/z/,p/z\0y,\n5 path\n,\n12 path=p/y\n,\n9 size=0".split(b",")


def _mutant(random: Random) -> bytes:
    """Return a tar with odd headers.  Its files hold headers, which a reader finds if it loses its place."""
    inside = entry("p/hidden", "hidden")
    parts = [entry("p/first")]
    for number in range(random.randint(1, 3)):
        key = random.choice((*KEYS, b"SCHILY.xattr.user.a"))
        value = random.choice(VALUES)
        part = random.choice(
            (
                entry(f"p/{number}", inside),
                entry(f"p/{number}", kind=tarfile.DIRTYPE),
                entry(f"p/{number}", kind=random.choice((tarfile.SYMTYPE, tarfile.LNKTYPE)), link="p/first"),
                entry("pax", record(key, value), kind=random.choice((b"x", b"x", b"g"))),
                entry("long", value + b"\0", kind=random.choice((b"L", b"K"))),
            )
        )
        part = with_field(part, 257, random.choice((b"ustar\x0000", b"ustar  \0", bytes(8))))
        if random.random() < 0.1:
            part = with_field(part, 476, b"15013204773\0" * 2)
        for _ in range(random.choice((0, 0, 1, 1, 2))):
            at, data = random.choice(
                (
                    (random.choice(FIELDS), random.choice(BYTES)),
                    (random.randrange(BLOCK), random.randbytes(1)),
                    (random.choice((0, 124, 157)), bytes(12)),
                    (124, b"%011o" % random.choice((1, BLOCK, 2 * BLOCK))),
                    (156, random.choice(KINDS)),
                )
            )
            part = with_field(part, at, data)
        parts.append(part)
    return tar(*parts, entry("p/last", inside))


def _describe(name: bytes, data: bytes) -> list[str]:
    return [name.decode(errors="replace").rstrip("/"), sha256(data).hexdigest()]


def _list_as_we_do(archive: bytes) -> list[list[str]] | None:
    stream = BoundedStream(iter([archive]))
    try:
        return [
            _describe(tar_entry.name, stream.read(tar_entry.size))
            for tar_entry in read_entries(stream)
            if tar_entry.is_file
        ]
    except UnreadableArtifactError:
        return None


def _list_as_python_does(archive: bytes) -> list[list[str]]:
    with tarfile.open(fileobj=io.BytesIO(archive), encoding="utf-8") as opened:
        return [
            _describe(info.name.encode(errors="surrogateescape"), archive[info.offset_data :][: info.size])
            for info in opened
            if info.isfile()
        ]


LIST_AS_NPM_DOES = """
const tar = require('module').createRequire(process.argv[1])('tar'), {createHash} = require('crypto')
for (const archive of JSON.parse(require('fs').readFileSync(0))) {
  const files = [], parser = new (tar.Parser || tar.Parse)()
  parser.on('entry', entry => {
    const hash = createHash('sha256')
    entry.on('end', () => /File$/.test(entry.type) && files.push([entry.path, hash.digest('hex')]))
    entry.on('data', data => hash.update(data))
  })
  parser.end(Buffer.from(archive, 'hex'))
  console.log(JSON.stringify(files))
}
"""


@needs("npm")
def test_npm_and_python_list_the_same_files_for_every_accepted_tar_archive(count: Callable[..., int]) -> None:
    npm = Path(shutil.which("npm") or "").resolve()
    for seed in range(count(1, deep=30)):
        random = Random(seed)
        mutants = [_mutant(random) for _ in range(2000)]
        accepted = {mutant: files for mutant in mutants if (files := _list_as_we_do(mutant))}
        assert len(accepted) > 100
        question = json.dumps([archive.hex() for archive in accepted]).encode()
        answer = subprocess.check_output(["node", "-e", LIST_AS_NPM_DOES, npm], input=question)
        for (archive, files), line in zip(accepted.items(), answer.splitlines(), strict=True):
            assert files == _list_as_python_does(archive) == json.loads(line), (
                seed,
                archive.replace(b"\0", b""),
            )
