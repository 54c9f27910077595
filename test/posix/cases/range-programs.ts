import { python } from '../posix-case.ts';
import { withPrelude } from '../python-case.ts';

/** What the programs on ranges of files need, beside the functions of `withPrelude`. */
const FUNCTIONS = `
KEEP, PUNCH, ZERO = 1, 2, 16
KIB, MIB, GIB, TIB = 1 << 10, 1 << 20, 1 << 30, 1 << 40

def fallocate(fd, mode, offset, length):
    libc.fallocate(fd, mode, ctypes.c_int64(offset), ctypes.c_int64(length))

def link_fd(fd, name):
    follow = 0x400
    libc.linkat(-100, f"/proc/self/fd/{fd}".encode(), -100, name.encode(), follow)

def data_ranges(fd):
    out, at = [], 0
    while True:
        try:
            start = os.lseek(fd, at, os.SEEK_DATA)
        except OSError as e:
            assert e.errno == errno.ENXIO
            return out
        at = os.lseek(fd, start, os.SEEK_HOLE)
        assert at > start
        out.append((start, at))

def fill(length, seed):
    period = bytes((seed * 31 + i * 7 + (i >> 8)) & 0xff or 1 for i in range(min(length, 65536)))
    return (period * (length // 65536 + 1))[:length]
`;

/** Runs a call as an ordinary user, with a descriptor that root opened. */
export const UNPRIVILEGED = `
def as_nobody(call, *args):
    pid = os.fork()
    if pid == 0:
        try:
            os.setgroups([]); os.setgid(65534); os.setuid(65534)
            call(*args)
            os._exit(0)
        except BaseException as e:
            print(e, file=sys.stderr)
            os._exit(1)
    assert os.waitpid(pid, 0)[1] == 0
`;

export const run =
  (program: string) =>
  async (dir: string): Promise<void> => {
    await python(withPrelude(FUNCTIONS + program), dir);
  };
