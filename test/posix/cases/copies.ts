import type { PosixCase } from '../posix-case.ts';
import { run, UNPRIVILEGED } from './range-programs.ts';

/** copy_file_range(2). */
export const copyCases: readonly PosixCase[] = [
  {
    name: 'copy_file_range copies between files, at any offsets, before and after a flush',
    commands: ['python3'],
    run: run(`
a = os.open("a", os.O_RDWR | os.O_CREAT)
b = os.open("b", os.O_RDWR | os.O_CREAT)
source = fill(5 * MIB + 123, 9)
os.pwrite(a, source, 0)
model = bytearray(fill(2 * MIB, 4))
os.pwrite(b, model, 0)
def copy(length, at, to):
    done = 0
    while done < length:
        n = copy_file_range(a, b, length - done, at + done, to + done)
        if n == 0:
            break
        done += n
    model[len(model):] = bytes(max(0, to + done - len(model)))
    model[to:to + done] = source[at:at + done]
    return done
assert copy(100, 0, 0) == 100
assert copy(MIB, 333, 777) == MIB
assert copy(3 * MIB, MIB - 1, 4 * MIB + 1) == 3 * MIB
assert os.pread(b, 20 * MIB, 0) == model
os.fsync(a); os.fsync(b)
assert copy(4 * MIB, 5 * MIB, 10) == 123, "as much as there is"
assert copy(100, 5 * MIB + 123, 0) == 0 and copy(100, 20 * MIB, 0) == 0
assert os.pread(b, 20 * MIB, 0) == model and os.fstat(b).st_size == len(model)
os.lseek(a, 50, os.SEEK_SET); os.lseek(b, 60, os.SEEK_SET)
assert copy_file_range(a, b, 40) == 40
assert os.lseek(a, 0, os.SEEK_CUR) == 90 and os.lseek(b, 0, os.SEEK_CUR) == 100
model[60:100] = source[50:90]
os.close(a); os.close(b)
assert open("b", "rb").read() == model and open("a", "rb").read() == source
`),
  },
  {
    name: 'copy_file_range copies within one file, but refuses overlapping ranges',
    commands: ['python3'],
    run: run(`
fd = os.open("f", os.O_RDWR | os.O_CREAT)
data = fill(256 * KIB, 2)
os.write(fd, data)
assert copy_file_range(fd, fd, 128 * KIB, 0, 128 * KIB) == 128 * KIB
assert copy_file_range(fd, fd, 100, 5, 256 * KIB) == 100
fails(errno.EINVAL, copy_file_range, fd, fd, 101, 0, 100)
fails(errno.EINVAL, copy_file_range, fd, fd, 101, 100, 0)
assert open("f", "rb").read() == data[:128 * KIB] * 2 + data[5:105]
`),
  },
  {
    name: 'copy_file_range sees and updates cached pages and memory maps',
    commands: ['python3'],
    run: run(`
a = os.open("a", os.O_RDWR | os.O_CREAT)
b = os.open("b", os.O_RDWR | os.O_CREAT)
os.write(a, fill(64 * KIB, 1))
os.write(b, fill(64 * KIB, 2))
os.fsync(a); os.fsync(b)
to, of = mmap.mmap(b, 64 * KIB), mmap.mmap(a, 64 * KIB)
assert to[:] == fill(64 * KIB, 2)
of[10:15] = b"hello"
of.flush()
assert copy_file_range(a, b, 32 * KIB, 0, 16 * KIB) == 32 * KIB
expected = bytearray(fill(64 * KIB, 2))
expected[16 * KIB:48 * KIB] = fill(64 * KIB, 1)[:32 * KIB]
expected[16 * KIB + 10:16 * KIB + 15] = b"hello"
assert to[:] == expected
assert os.pread(b, 64 * KIB, 0) == expected
`),
  },
  {
    name: 'a copy and its source stay independent after later writes',
    commands: ['python3'],
    run: run(`
a = os.open("a", os.O_RDWR | os.O_CREAT)
b = os.open("b", os.O_RDWR | os.O_CREAT)
data = fill(MIB, 3)
os.write(a, data)
copy_file_range(a, b, MIB, 0, 0)
os.pwrite(a, b"source", 1000)
os.pwrite(b, b"target", 2000)
os.fsync(a); os.fsync(b)
x, y = bytearray(data), bytearray(data)
x[1000:1006], y[2000:2006] = b"source", b"target"
os.unlink("a")
os.close(a)
assert open("b", "rb").read() == y
`),
  },
  {
    name: 'copy_file_range changes only the times of the destination',
    commands: ['python3'],
    run: run(`
a = os.open("a", os.O_RDWR | os.O_CREAT)
b = os.open("b", os.O_RDWR | os.O_CREAT)
os.write(a, fill(10000, 1))
os.fsync(a)  # The commit of a write moves the ctime once more.
os.utime("a", (10**9, 10**9)); os.utime("b", (10**9, 10**9))
x, y = os.stat("a"), os.stat("b")
assert copy_file_range(a, b, 5000, 0, 0) == 5000
x2, y2 = os.stat("a"), os.stat("b")
assert (x2.st_mtime_ns, x2.st_ctime_ns) == (x.st_mtime_ns, x.st_ctime_ns)
assert y2.st_mtime_ns > y.st_mtime_ns and y2.st_ctime_ns >= y.st_ctime_ns
`),
  },
  {
    name: 'copy_file_range gives the right errors',
    commands: ['python3'],
    run: run(`
a = os.open("a", os.O_RDWR | os.O_CREAT)
os.write(a, b"content")
w = os.open("b", os.O_WRONLY | os.O_CREAT)
r = os.open("b", os.O_RDONLY)
append = os.open("b", os.O_WRONLY | os.O_APPEND)
fails(errno.EBADF, copy_file_range, a, r, 5, 0, 0)
fails(errno.EBADF, copy_file_range, w, a, 5, 0, 0)
fails(errno.EBADF, copy_file_range, a, append, 5, 0, 0)
os.mkdir("d"); os.mkfifo("p")
d, p = os.open("d", os.O_RDONLY), os.open("p", os.O_RDWR)
fails(errno.EISDIR, copy_file_range, d, w, 5, 0, 0)
fails(errno.EINVAL, copy_file_range, p, w, 5)
assert os.stat("b").st_size == 0
`),
  },
  {
    name: 'copy_file_range by an ordinary user clears setuid and setgid',
    needs: ['caller-ids'],
    commands: ['python3'],
    root: true,
    run: run(`${UNPRIVILEGED}
a = os.open("a", os.O_RDWR | os.O_CREAT)
b = os.open("b", os.O_RDWR | os.O_CREAT)
os.write(a, fill(10000, 1))
os.chmod("b", 0o6777)
copy_file_range(a, b, 5000, 0, 0)
assert os.stat("b").st_mode & 0o7777 == 0o6777
as_nobody(copy_file_range, a, b, 5000, 0, 0)
assert os.stat("b").st_mode & 0o7777 == 0o777
`),
  },
];
