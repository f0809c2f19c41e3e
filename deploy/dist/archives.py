"""Tar files that are the same, byte for byte, whenever their contents are."""

import gzip
import io
import tarfile
from dataclasses import dataclass
from pathlib import PurePosixPath


@dataclass(frozen=True)
class Entry:
    """A file, or a symbolic link if `link` is set."""

    content: bytes = b""
    executable: bool = False
    link: str = ""


def tar(entries: dict[str, Entry]) -> bytes:
    """Returns a tar file of the entries and their folders, owned by root and without dates."""
    folders = {str(folder) for name in entries for folder in PurePosixPath(name).parents} - {"."}
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for name in sorted(folders | entries.keys()):
            info = tarfile.TarInfo(name)
            entry = entries.get(name)
            if entry is None:
                info.type, info.mode = tarfile.DIRTYPE, 0o755
                archive.addfile(info)
            elif entry.link:
                info.type, info.mode, info.linkname = tarfile.SYMTYPE, 0o777, entry.link
                archive.addfile(info)
            else:
                info.size, info.mode = len(entry.content), 0o755 if entry.executable else 0o644
                archive.addfile(info, io.BytesIO(entry.content))
    return buffer.getvalue()


def compress(content: bytes, level: int = 9) -> bytes:
    return gzip.compress(content, compresslevel=level, mtime=0)
