"""Record every state in which a power cut could leave a directory tree.

Each file and each directory independently falls back to any version that it has had since its last fsync.
"""

import itertools
import os
import shutil


class Disk:
    """A model of a disk's unsynced writes.

    Call `observe` after each write. A state is a sorted tuple of (name, content) pairs, where the content is a file's
    bytes or a subdirectory's state.
    """

    def __init__(self, root):
        self.root, self.states = root, {}
        self._versions, self._descriptors = {}, []
        self._top = self._scan(root)
        self.sync()

    def _scan(self, path):
        inode, folder = path.stat().st_ino, path.is_dir()
        if inode not in self._versions:
            # Keep the file open, so that its inode number is not reused.
            self._descriptors.append(os.open(path, os.O_RDONLY))
            self._versions[inode] = [() if folder else b""]
        now = tuple((each.name, self._scan(each)) for each in sorted(path.iterdir())) if folder else path.read_bytes()
        if now != self._versions[inode][-1]:
            self._versions[inode].append(now)
        return inode

    def _possible(self, inode):
        for version in self._versions[inode]:
            if isinstance(version, bytes):
                yield version
            else:
                yield from itertools.product(
                    *([(name, each) for each in self._possible(child)] for name, child in version)
                )

    def observe(self):
        """Record and return the states that a power cut could leave now."""
        self._scan(self.root)
        possible = dict.fromkeys(self._possible(self._top))
        self.states.update(possible)
        return list(possible)

    def sync(self, descriptor=None):
        """Make one file or directory durable, or all of them."""
        self._scan(self.root)
        for inode in self._versions if descriptor is None else [os.fstat(descriptor).st_ino]:
            del self._versions[inode][:-1]

    def close(self):
        for descriptor in self._descriptors:
            os.close(descriptor)


def restore(path, state):
    """Replace a directory's contents with a recorded state."""
    if isinstance(state, bytes):
        path.write_bytes(state)
        return
    shutil.rmtree(path, ignore_errors=True)
    path.mkdir()
    for name, child in state:
        restore(path / name, child)
