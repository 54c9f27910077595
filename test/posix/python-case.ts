import { type PosixCase, python } from './posix-case.ts';

/**
 * Functions for all programs: `fails(errno, f, ...)`, `in_parallel(f, items)`, and `Libc`, which
 * raises errno as an exception. A portable build of Python lacks `os.copy_file_range`.
 */
const PRELUDE = `
import ctypes, errno, fcntl, mmap, os, stat, sys, time
def fails(code, f, *args, **kwargs):
    try:
        f(*args, **kwargs)
    except OSError as e:
        assert e.errno == code, "%s, not %s" % (errno.errorcode.get(e.errno, e.errno), errno.errorcode[code])
        return
    raise AssertionError("should have failed with " + errno.errorcode[code])
def in_parallel(f, items, threads=16):
    from concurrent.futures import ThreadPoolExecutor
    with ThreadPoolExecutor(threads) as pool:
        for _ in pool.map(f, items): pass
class Libc:
    def __init__(self):
        self.dll = ctypes.CDLL(None, use_errno=True)
    def __getattr__(self, name):
        function = getattr(self.dll, name)
        def call(*args):
            result = function(*args)
            if result == -1:
                code = ctypes.get_errno()
                raise OSError(code, os.strerror(code))
            return result
        return call
libc = Libc()
def copy_file_range(source, target, length, source_offset=None, target_offset=None):
    at = lambda offset: None if offset is None else ctypes.byref(ctypes.c_int64(offset))
    return libc.copy_file_range(source, at(source_offset), target, at(target_offset), ctypes.c_size_t(length), 0)
def write_file(path, content):
    with open(path, "wb") as f:
        f.write(content)
def read_file(path):
    with open(path, "rb") as f:
        return f.read()
def pattern(length, seed=1):
    period = bytes((i * 31 + (i >> 8) * 17 + seed * 7) & 0xff for i in range(min(length, 65536)))
    return (period * (length // 65536 + 1))[:length]
`;

/** Importing these takes longer than most programs run. */
const SLOW_MODULES = ['signal', 'subprocess'];

export function withPrelude(program: string): string {
  const used = SLOW_MODULES.filter((name) => program.includes(name));
  return PRELUDE + used.map((name) => `import ${name}\n`).join('') + program;
}

/**
 * A case written in Python, which has system calls that Node lacks. It runs in the case's
 * directory.
 */
export function pythonCase(
  name: string,
  program: string,
  conditions: Pick<PosixCase, 'needs' | 'root'> = {},
): PosixCase {
  return {
    name,
    commands: ['python3'],
    ...conditions,
    run: async (dir) => {
      await python(withPrelude(program), dir);
    },
  };
}
