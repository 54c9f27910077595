import type { PosixCase } from '../posix-case.ts';
import { pythonCase } from '../python-case.ts';

/** Python repeats a call after EINTR, so these go through ctypes. */
const PROGRAM = `
L = ctypes.c_long
def under_signals(name, *args):
    signal.setitimer(signal.ITIMER_REAL, 0.00005, 0.0002)
    try:
        return getattr(libc, name)(*args)
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
signal.signal(signal.SIGALRM, lambda *ignored: None)
buffer = ctypes.create_string_buffer(100000)
`;

const signals = (name: string, program: string): PosixCase =>
  pythonCase(`signals: ${name}`, PROGRAM + program);

export const signalCases: readonly PosixCase[] = [
  signals(
    'a handled signal interrupts no call on files and names',
    `
for _ in range(5):
    under_signals("mkdir", b"d", 0o755)
    fd = under_signals("open", b"d/f", os.O_RDWR | os.O_CREAT | os.O_EXCL, 0o644)
    assert under_signals("write", fd, buffer, L(len(buffer))) == len(buffer)
    under_signals("fsync", fd)
    assert under_signals("pread", fd, buffer, L(len(buffer)), L(0)) == len(buffer)
    under_signals("ftruncate", fd, L(10))
    under_signals("fchmod", fd, 0o600)
    under_signals("close", fd)
    under_signals("rename", b"d/f", b"g")
    under_signals("symlink", b"g", b"s")
    under_signals("unlink", b"s")
    under_signals("unlink", b"g")
    under_signals("rmdir", b"d")
`,
  ),
  signals(
    'a handled signal does not keep a lock from being released',
    `
import struct
def record(kind):
    return struct.pack("hhqqi4x", kind, os.SEEK_SET, 0, 0, 0)
fd = libc.open(b"f", os.O_RDWR | os.O_CREAT, 0o644)
other = libc.open(b"f", os.O_RDWR)
for _ in range(10):
    under_signals("flock", fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
    libc.write(fd, b"x", L(1))
    under_signals("flock", fd, fcntl.LOCK_UN)
    libc.flock(other, fcntl.LOCK_EX | fcntl.LOCK_NB)
    libc.flock(other, fcntl.LOCK_UN)
    under_signals("fcntl", fd, fcntl.F_SETLK, record(fcntl.F_WRLCK))
    libc.write(fd, b"x", L(1))
    under_signals("fcntl", fd, fcntl.F_SETLKW, record(fcntl.F_UNLCK))
    libc.fcntl(other, fcntl.F_OFD_SETLK, record(fcntl.F_WRLCK))
    libc.fcntl(other, fcntl.F_OFD_SETLK, record(fcntl.F_UNLCK))
`,
  ),
];
