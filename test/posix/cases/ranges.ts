import type { PosixCase } from '../posix-case.ts';
import { copyCases } from './copies.ts';
import { run, UNPRIVILEGED } from './range-programs.ts';

/** fallocate(2), lseek(2) over holes, O_TMPFILE, and very large files. */

const seekCases: readonly PosixCase[] = [
  {
    name: 'SEEK_DATA and SEEK_HOLE find written ranges, before and after a flush',
    needs: ['holes'],
    commands: ['python3'],
    run: run(`
fd = os.open("f", os.O_RDWR | os.O_CREAT)
os.pwrite(fd, fill(64 * KIB, 1), 0)
os.pwrite(fd, fill(128 * KIB, 2), MIB)
os.fsync(fd)
os.pwrite(fd, fill(64 * KIB, 3), 8 * MIB)
os.ftruncate(fd, 16 * MIB)
expected = [(0, 64 * KIB), (MIB, MIB + 128 * KIB), (8 * MIB, 8 * MIB + 64 * KIB)]
assert data_ranges(fd) == expected, data_ranges(fd)
os.fsync(fd)
assert data_ranges(fd) == expected
seek = lambda at, whence: os.lseek(fd, at, whence)
assert seek(10, os.SEEK_DATA) == 10 and seek(10, os.SEEK_HOLE) == 64 * KIB
assert seek(100 * KIB, os.SEEK_HOLE) == 100 * KIB and seek(100 * KIB, os.SEEK_DATA) == MIB
assert seek(0, os.SEEK_CUR) == MIB, "the position is moved"
assert seek(8 * MIB + 64 * KIB, os.SEEK_HOLE) == 8 * MIB + 64 * KIB
fails(errno.ENXIO, seek, 8 * MIB + 64 * KIB, os.SEEK_DATA)
os.pwrite(fd, fill(64 * KIB, 4), 64 * KIB)
assert data_ranges(fd)[0] == (0, 128 * KIB), "what joins two ranges"
`),
  },
  {
    name: 'the end of a file counts as a hole, and later offsets give ENXIO',
    needs: ['holes'],
    commands: ['python3'],
    run: run(`
fd = os.open("f", os.O_RDWR | os.O_CREAT)
seek = lambda at, whence: os.lseek(fd, at, whence)
for whence in (os.SEEK_DATA, os.SEEK_HOLE):
    fails(errno.ENXIO, seek, 0, whence)
os.write(fd, b"x" * 5000)
assert seek(0, os.SEEK_HOLE) == 5000 and seek(4999, os.SEEK_HOLE) == 5000 and seek(4999, os.SEEK_DATA) == 4999
for at in (5000, 5001, TIB):
    for whence in (os.SEEK_DATA, os.SEEK_HOLE):
        fails(errno.ENXIO, seek, at, whence)
fails(errno.ENXIO, seek, -1, os.SEEK_DATA)
os.ftruncate(fd, 0)
os.ftruncate(fd, MIB)
assert seek(0, os.SEEK_HOLE) == 0 and seek(MIB - 1, os.SEEK_HOLE) == MIB - 1
fails(errno.ENXIO, seek, 0, os.SEEK_DATA)
`),
  },
  {
    name: 'cp keeps the holes of a sparse file',
    needs: ['holes'],
    commands: ['python3', 'cp'],
    run: run(`
import subprocess
fd = os.open("f", os.O_RDWR | os.O_CREAT)
for i in (0, 3, 66):
    os.pwrite(fd, fill(MIB, i), i * MIB)
os.ftruncate(fd, 70 * MIB)
os.close(fd)
subprocess.run(["cp", "f", "g"], check=True)
subprocess.run(["cmp", "f", "g"], check=True)
st = os.stat("g")
assert st.st_size == 70 * MIB and st.st_blocks * 512 < 8 * MIB, st.st_blocks
fd = os.open("g", os.O_RDONLY)
assert [start // MIB for start, end in data_ranges(fd)] == [0, 3, 66]
`),
  },
];

const fallocateCases: readonly PosixCase[] = [
  {
    name: 'fallocate grows a file with zeros; KEEP_SIZE keeps its size',
    needs: ['fallocate'],
    commands: ['python3'],
    run: run(`
fd = os.open("f", os.O_RDWR | os.O_CREAT)
os.write(fd, b"hello")
fallocate(fd, KEEP, 0, MIB)
assert os.fstat(fd).st_size == 5 and os.pread(fd, 100, 0) == b"hello"
assert os.fstat(fd).st_blocks * 512 >= MIB, "the range is reserved"
fallocate(fd, 0, 0, 3)
assert os.fstat(fd).st_size == 5, "never shrinks"
fallocate(fd, 0, 2, 10000)
assert os.fstat(fd).st_size == 10002 and os.pread(fd, 20000, 0) == b"hello" + bytes(9997)
os.posix_fallocate(fd, 20000, 10000)
assert os.fstat(fd).st_size == 30000 and os.stat("f").st_size == 30000
os.pwrite(fd, b"end", 29997)
os.close(fd)
assert open("f", "rb").read() == b"hello" + bytes(29992) + b"end"
`),
  },
  {
    name: 'a punched hole reads as zeros, frees its space and keeps the size',
    needs: ['fallocate', 'holes'],
    commands: ['python3'],
    run: run(`
fd = os.open("f", os.O_RDWR | os.O_CREAT)
content = bytearray(fill(8 * MIB, 5))
os.pwrite(fd, content, 0)
os.fsync(fd)
full = os.fstat(fd).st_blocks
for offset, length in ((MIB, 2 * MIB), (5 * MIB, 64 * KIB), (7 * MIB, 4 * MIB)):
    fallocate(fd, PUNCH | KEEP, offset, length)
    end = min(offset + length, len(content))
    content[offset:end] = bytes(end - offset)
assert os.fstat(fd).st_size == 8 * MIB
assert os.pread(fd, 9 * MIB, 0) == content
os.fsync(fd)
freed = full - os.fstat(fd).st_blocks
assert abs(freed * 512 - (3 * MIB + 64 * KIB)) <= 16 * KIB, freed
assert data_ranges(fd) == [(0, MIB), (3 * MIB, 5 * MIB), (5 * MIB + 64 * KIB, 7 * MIB)], data_ranges(fd)
os.close(fd)
assert open("f", "rb").read() == content
`),
  },
  {
    name: 'unflushed data can be punched, zeroed and overwritten at any byte',
    needs: ['fallocate'],
    commands: ['python3'],
    run: run(`
fd = os.open("f", os.O_RDWR | os.O_CREAT)
content = bytearray()
def check(what):
    assert os.pread(fd, 2 * MIB, 0) == content, what
    assert os.fstat(fd).st_size == len(content), what
for turn, (mode, at, length) in enumerate([
    (PUNCH | KEEP, 100, 3), (PUNCH | KEEP, 4095, 2), (ZERO, 1, 70000), (ZERO | KEEP, 299000, 5000),
    (ZERO, 299990, 1000), (PUNCH | KEEP, 0, 12345), (ZERO | KEEP, 500, 1), (0, 310000, 7), (KEEP, 0, 500000)]):
    data = fill(300000, turn)
    os.pwrite(fd, data, 0)
    content[0:300000] = data
    fallocate(fd, mode, at, length)
    end = at + length
    if not mode & KEEP and end > len(content):
        content += bytes(end - len(content))
    if mode & (PUNCH | ZERO):
        end = min(end, len(content))
        content[at:end] = bytes(end - at)
    check(turn)
    os.pwrite(fd, b"again", at)
    content[at:at + 5] = b"again"
    check(turn)
os.close(fd)
assert open("f", "rb").read() == content
`),
  },
  {
    name: 'ZERO_RANGE past the end grows the file, unless KEEP_SIZE is set',
    needs: ['fallocate'],
    commands: ['python3'],
    run: run(`
fd = os.open("f", os.O_RDWR | os.O_CREAT)
os.write(fd, b"0123456789")
fallocate(fd, ZERO | KEEP, 8, 100)
assert os.pread(fd, 1000, 0) == b"01234567\\0\\0"
fallocate(fd, ZERO, 5, 100)
assert os.pread(fd, 1000, 0) == b"01234" + bytes(100)
fallocate(fd, ZERO, 8000, 1000)
assert os.fstat(fd).st_size == 9000
fallocate(fd, PUNCH | KEEP, 20000, 1000)
assert os.fstat(fd).st_size == 9000
`),
  },
  {
    name: 'a memory map shows a punched hole, and earlier stores to it are gone',
    needs: ['fallocate'],
    commands: ['python3'],
    run: run(`
fd = os.open("f", os.O_RDWR | os.O_CREAT)
os.write(fd, fill(64 * KIB, 1))
m = mmap.mmap(fd, 64 * KIB)
m[8000:8010] = b"0123456789"
fallocate(fd, PUNCH | KEEP, 8 * KIB, 8 * KIB)
assert m[8 * KIB:16 * KIB] == bytes(8 * KIB)
assert m[8000:8010] == b"0123456789"
m[9000:9005] = b"hello"
m.flush()
assert os.pread(fd, 5, 9000) == b"hello"
m.close()
os.close(fd)
data = open("f", "rb").read()
assert data[8192:9000] == bytes(808) and data[9000:9005] == b"hello" and data[9005:16384] == bytes(7379)
assert data[16384:] == fill(64 * KIB, 1)[16384:]
`),
  },
  {
    name: 'fallocate changes mtime and ctime',
    needs: ['fallocate'],
    commands: ['python3'],
    run: run(`
fd = os.open("f", os.O_RDWR | os.O_CREAT)
os.write(fd, fill(10000, 1))
for mode in (KEEP, PUNCH | KEEP, ZERO, 0):
    os.utime("f", ns=(10**18, 10**18))
    before = os.stat("f")
    fallocate(fd, mode, 4096, 20000)
    after = os.stat("f")
    assert after.st_mtime_ns > before.st_mtime_ns and after.st_ctime_ns >= before.st_ctime_ns, mode
    assert after.st_atime_ns == 10**18, mode
`),
  },
  {
    name: 'fallocate gives the right errors',
    needs: ['fallocate'],
    commands: ['python3'],
    run: run(`
fd = os.open("f", os.O_RDWR | os.O_CREAT)
os.write(fd, b"content")
fails(errno.EINVAL, fallocate, fd, 0, 0, 0)
fails(errno.EINVAL, fallocate, fd, 0, -1, 10)
fails(errno.EINVAL, fallocate, fd, 0, 0, -1)
fails(errno.EOPNOTSUPP, fallocate, fd, PUNCH, 0, 10)
fails(errno.EOPNOTSUPP, fallocate, fd, PUNCH | ZERO | KEEP, 0, 10)
fails(errno.EFBIG, fallocate, fd, 0, 2**62, 2**62)
assert open("f", "rb").read() == b"content"
read_only = os.open("f", os.O_RDONLY)
fails(errno.EBADF, fallocate, read_only, 0, 0, 10)
append = os.open("f", os.O_WRONLY | os.O_APPEND)
fallocate(append, 0, 0, 20)
assert os.fstat(fd).st_size == 20, "appending descriptors may"
os.mkfifo("p")
fifo = os.open("p", os.O_RDWR)
fails(errno.ESPIPE, fallocate, fifo, 0, 0, 10)
`),
  },
  {
    name: 'fallocate by an ordinary user clears setuid and setgid',
    needs: ['fallocate'],
    commands: ['python3'],
    root: true,
    run: run(`${UNPRIVILEGED}
for i, mode in enumerate((0, KEEP, PUNCH | KEEP, ZERO)):
    name = f"f{i}"
    fd = os.open(name, os.O_RDWR | os.O_CREAT)
    os.write(fd, fill(10000, 1))
    os.chmod(name, 0o6777)
    fallocate(fd, mode, 0, 4096)
    assert os.stat(name).st_mode & 0o7777 == 0o6777, "root may"
    as_nobody(fallocate, fd, mode, 0, 8192)
    assert os.stat(name).st_mode & 0o7777 == 0o777, (mode, oct(os.stat(name).st_mode))
`),
  },
];

const tmpfileCases: readonly PosixCase[] = [
  {
    name: 'O_TMPFILE creates a file without a name, which works normally until it is closed',
    needs: ['tmpfile'],
    commands: ['python3'],
    run: run(`
fd = os.open(".", os.O_TMPFILE | os.O_RDWR, 0o640)
st = os.fstat(fd)
assert st.st_nlink == 0 and stat.S_ISREG(st.st_mode) and st.st_mode & 0o777 == 0o640
assert os.listdir(".") == []
data = fill(3 * MIB, 1)
os.write(fd, data)
assert os.fstat(fd).st_size == 3 * MIB and os.pread(fd, 4 * MIB, 0) == data
os.fsync(fd)
os.ftruncate(fd, 5)
assert os.pread(fd, 10, 0) == data[:5]
again = os.open(f"/proc/self/fd/{fd}", os.O_RDONLY)
os.close(fd)
assert os.pread(again, 10, 0) == data[:5], "open once more"
os.close(again)
assert os.listdir(".") == []
fails(errno.EINVAL, os.open, ".", os.O_TMPFILE | os.O_RDONLY)
open("f", "w").close()
fails(errno.ENOTDIR, os.open, "f", os.O_TMPFILE | os.O_RDWR)
fails(errno.ENOENT, os.open, "missing", os.O_TMPFILE | os.O_RDWR)
`),
  },
  {
    name: 'a file created with O_TMPFILE gets a name by linking its descriptor',
    needs: ['tmpfile'],
    commands: ['python3'],
    run: run(`
fd = os.open(".", os.O_TMPFILE | os.O_WRONLY, 0o600)
os.write(fd, b"unflushed")
os.mkdir("d")
link_fd(fd, "d/name")
assert os.fstat(fd).st_nlink == 1 and os.listdir("d") == ["name"]
assert open("d/name").read() == "unflushed" and os.stat("d/name").st_ino == os.fstat(fd).st_ino
os.write(fd, b", more")
os.link("d/name", "other")
os.close(fd)
assert open("other").read() == "unflushed, more" and os.stat("other").st_nlink == 2
os.unlink("d/name"); os.unlink("other")
fd = os.open(".", os.O_TMPFILE | os.O_WRONLY)
open("taken", "w").close()
fails(errno.EEXIST, link_fd, fd, "taken")
link_fd(fd, "once")
os.unlink("once")
fails(errno.ENOENT, link_fd, fd, "twice")
`),
  },
  {
    name: 'O_EXCL with O_TMPFILE forbids a later name',
    needs: ['tmpfile'],
    commands: ['python3'],
    run: run(`
fd = os.open(".", os.O_TMPFILE | os.O_RDWR | os.O_EXCL)
os.write(fd, b"x")
fails(errno.ENOENT, link_fd, fd, "name")
assert os.listdir(".") == [] and os.pread(fd, 5, 0) == b"x"
`),
  },
  {
    name: 'O_TMPFILE in a set-group-ID directory uses the group of the directory',
    needs: ['tmpfile', 'caller-ids'],
    commands: ['python3'],
    root: true,
    run: run(`
os.mkdir("d")
os.chown("d", 0, 1234)
os.chmod("d", 0o2755)
before = os.stat("d")
fd = os.open("d", os.O_TMPFILE | os.O_RDWR)
assert os.fstat(fd).st_gid == 1234
after = os.stat("d")
assert (after.st_mtime_ns, after.st_nlink) == (before.st_mtime_ns, before.st_nlink)
os.rmdir("d")
os.write(fd, b"still here")
assert os.pread(fd, 100, 0) == b"still here"
`),
  },
];

const largeCases: readonly PosixCase[] = [
  {
    name: 'reads and writes work across 4 GiB',
    commands: ['python3'],
    run: run(`
fd = os.open("f", os.O_RDWR | os.O_CREAT)
data = fill(3 * MIB, 6)
for base in (2 * GIB, 4 * GIB, 6 * GIB):
    at = base - MIB - 17
    assert os.pwrite(fd, data, at) == len(data)
    assert os.pread(fd, len(data), at) == data
os.fsync(fd)
for base in (2 * GIB, 4 * GIB, 6 * GIB):
    at = base - MIB - 17
    assert os.pread(fd, len(data), at) == data
    assert os.pread(fd, 10, at - 10) == bytes(10)
os.lseek(fd, 4 * GIB - 17, os.SEEK_SET)
assert os.read(fd, 34) == data[MIB:MIB + 34]
os.ftruncate(fd, 4 * GIB + 5)
assert os.fstat(fd).st_size == 4 * GIB + 5
assert os.pread(fd, 100, 4 * GIB) == data[MIB + 17:MIB + 22]
os.ftruncate(fd, 8 * GIB)
assert os.pread(fd, 100, 4 * GIB + 5) == bytes(100)
os.close(fd)
os.unlink("f")
`),
  },
  {
    name: 'a sparse file of several terabytes uses space only for its data',
    commands: ['python3'],
    run: run(`
fd = os.open("f", os.O_RDWR | os.O_CREAT)
places = [0, 3 * GIB + 5, TIB - 1, 4 * TIB, 8 * TIB + 12345]
for i, at in enumerate(places):
    os.pwrite(fd, fill(10000, i), at)
os.fsync(fd)
assert os.fstat(fd).st_size == places[-1] + 10000 and os.fstat(fd).st_blocks * 512 < MIB
for i, at in enumerate(places):
    assert os.pread(fd, 10000, at) == fill(10000, i)
os.ftruncate(fd, 15 * TIB)
assert os.pread(fd, 100, 15 * TIB - 50) == bytes(50)
os.ftruncate(fd, 2 * TIB)
assert os.pread(fd, 10000, TIB - 1) == fill(10000, 2)
os.ftruncate(fd, 0)
os.ftruncate(fd, 8 * TIB)
assert os.pread(fd, 100, TIB - 1) == bytes(100) and os.fstat(fd).st_blocks == 0
`),
  },
  {
    name: 'holes of several terabytes can be skipped and punched at once',
    needs: ['holes', 'fallocate'],
    commands: ['python3'],
    run: run(`
fd = os.open("f", os.O_RDWR | os.O_CREAT)
places = [64 * KIB, 3 * GIB, TIB, 4 * TIB, 8 * TIB]
for i, at in enumerate(places):
    os.pwrite(fd, fill(64 * KIB, i), at)
os.fsync(fd)
os.ftruncate(fd, 15 * TIB)
assert data_ranges(fd) == [(at, at + 64 * KIB) for at in places], data_ranges(fd)
fallocate(fd, PUNCH | KEEP, 2 * GIB, 5 * TIB)
assert data_ranges(fd) == [(64 * KIB, 128 * KIB), (8 * TIB, 8 * TIB + 64 * KIB)]
fallocate(fd, PUNCH | KEEP, 0, 15 * TIB)
assert data_ranges(fd) == [] and os.fstat(fd).st_blocks == 0 and os.fstat(fd).st_size == 15 * TIB
`),
  },
];

export const rangeCases: readonly PosixCase[] = [
  ...seekCases,
  ...fallocateCases,
  ...copyCases,
  ...tmpfileCases,
  ...largeCases,
];
