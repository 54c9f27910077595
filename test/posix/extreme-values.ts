/**
 * Calls with the largest and smallest numbers that the kernel passes on, each between two ordinary
 * changes. A call may fail or be clamped. But the mount sends its changes together, and the cluster
 * must not refuse the neighbours for it. Both mounts must agree on the outcome.
 */
export const EXTREME_VALUES = `
import struct
a, b = sys.argv[1], sys.argv[2]
LARGE = [2 ** 32, 2 ** 50 - 1, 2 ** 50, 2 ** 53 - 1, 2 ** 53, 2 ** 53 + 2, 2 ** 62, 2 ** 63 - 2]
REFUSALS = ["EFBIG", "EINVAL", "EOVERFLOW", "ENOSPC", "EPERM", "ENOTSUP"]
long = ctypes.c_int64
def set_times(fd, sec): libc.futimens(fd, struct.pack("4q", sec, 5, sec, 999999999))
def allocate(mode): return lambda fd, n: libc.fallocate(fd, mode, long(n), long(1))
def copy(fd, source_offset, offset, length):
    source = os.open(a + "/d/source", os.O_RDONLY)
    try: copy_file_range(source, fd, length, source_offset, offset)
    finally: os.close(source)
calls = {
    "late time": set_times,
    "early time": lambda fd, n: set_times(fd, -n - 2),
    "truncate": os.ftruncate,
    "write": lambda fd, n: os.pwrite(fd, b"x", n),
    "allocate": allocate(0),
    "allocate beyond the end": allocate(1),
    "punch at": allocate(3),
    "punch": lambda fd, n: libc.fallocate(fd, 3, long(1), long(n)),
    "copy to": lambda fd, n: copy(fd, 0, n, 1),
    "copy from": lambda fd, n: copy(fd, n, 0, 1),
    "copy": lambda fd, n: copy(fd, 0, 0, n),
    "lock at": lambda fd, n: fcntl.lockf(fd, fcntl.LOCK_EX, 1, n),
    "lock": lambda fd, n: fcntl.lockf(fd, fcntl.LOCK_EX, n, 1),
    "chown": lambda fd, n: os.fchown(fd, (n - 2) % 2 ** 32, (n - 2) % 2 ** 32),
    "mknod": lambda fd, n: os.mknod(a + "/d/device %d" % n, stat.S_IFCHR | 0o600, (n - 2) % 2 ** 32),
}
def seen(path):
    s = os.stat(path)
    return s.st_size, s.st_mtime_ns, s.st_uid
os.mkdir(a + "/d")
write_file(a + "/d/source", pattern(100000))
directory, names = os.open(a + "/d", os.O_RDONLY), []
for what, call in calls.items():
    for n in LARGE:
        names.append("/d/%s %d" % (what, n))
        write_file(a + names[-1] + " before", b"before")
        fd = os.open(a + names[-1], os.O_RDWR | os.O_CREAT)
        os.write(fd, b"content")
        try: call(fd, n)
        except OSError as e: assert errno.errorcode[e.errno] in REFUSALS, (what, n, e)
        os.close(fd)
        write_file(a + names[-1] + " after", b"after")
    os.fsync(directory)
for name in names:
    assert (read_file(b + name + " before"), read_file(b + name + " after")) == (b"before", b"after"), name
    assert seen(a + name) == seen(b + name), name
`;
