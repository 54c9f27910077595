import { RANDOM_CALL_KINDS } from './random-call-kinds.ts';

/**
 * One program makes random calls on two mounts, and the same ones on the local disk. Each result
 * must be equal. So each call must see all earlier ones of both mounts.
 *
 * A phase has a few kinds of calls, a directory, and a mean number of calls between two switches
 * of the mount. Long runs get delegations, and short ones get loans and turns. Descriptors stay
 * open across the switches, with their locks. In some phases, the other mount also keeps looking
 * at the last paths. It then has them in its caches at the next change. In others, the calls are
 * those of an ordinary user, or one mount reaches its directory through a descriptor while the
 * other may move it.
 *
 * Arguments: the two directories, the seed, and the number of phases.
 */
export const RANDOM_CALLS = `
import collections, random, shutil, struct, tempfile, zlib
mounts, seed, phases = sys.argv[1:3], int(sys.argv[3]), int(sys.argv[4])
luck = random.Random(seed)
BYTES = luck.randbytes(1 << 20)
AT_FDCWD, AT_SYMLINK_FOLLOW, NAMES = -100, 0x400, 12
# Explicit times are below this second. The clocks of the two file systems differ.
SET_TIME_MAX = 10 ** 8
Handle = collections.namedtuple("Handle", "mount user path descriptors")
handles, unsynced, history = [], set(), collections.deque(maxlen=40)
# For each mount, where its paths begin there and on the local disk.
tops = []
mount, user, here, sizes, last_paths = 0, 0, "", [10], collections.deque(maxlen=3)

def outcome(call, argument):
    try:
        return call(argument)
    except OSError as e:
        return errno.errorcode[e.errno]
def both(what, call, arguments=None):
    history.append("mount %d, user %d: %s" % (mount, user, what))
    os.setegid(user)
    os.seteuid(user)
    try:
        return [outcome(call, each) for each in arguments or tops[mount]]
    finally:
        os.seteuid(0)
        os.setegid(0)
def expect(got, wanted):
    assert got == wanted, "seed %d: %r, not %r after\\n%s" % (seed, got, wanted, "\\n".join(history))
def compare(what, call, arguments=None):
    got, wanted = both(what, call, arguments)
    expect(got, wanted)
    return got
def opened(path, flags, call):
    def run(top):
        descriptor = os.open(top + path, flags, 0o644)
        try:
            return call(descriptor)
        finally:
            os.close(descriptor)
    return run

def entries(directory): return sorted((each.name, each.is_dir(follow_symlinks=False)) for each in os.scandir(directory))
def by_descriptor(descriptor): return "/proc/self/fd/%d" % descriptor
def is_there(directory): return os.path.isdir(tops[mount][1] + directory)
def any_directory():
    path = ""
    while luck.random() < 0.7:
        below = [name for name, is_directory in entries(tops[mount][1] + path) if is_directory]
        if not below: break
        path += "/" + luck.choice(below)
    return path
def some_directory(): return here if luck.random() < 0.85 else any_directory()
def used(path):
    if path not in last_paths: last_paths.append(path)
    return path
def new_path(): return used("%s/n%d" % (some_directory(), luck.randrange(NAMES)))
def old_path():
    if last_paths and luck.random() < 0.5: return luck.choice(last_paths)
    directory = some_directory()
    names = entries(tops[mount][1] + directory) if is_there(directory) else []
    return used(directory + "/" + luck.choice(names)[0]) if names else new_path()
def offset(): return luck.randrange(luck.choice(sizes) + 1)
def data(): return BYTES[luck.randrange(1 << 19):][:offset()]
def content(descriptor): return zlib.crc32(os.pread(descriptor, 1 << 24, 0))
def attributes(path):
    s = os.lstat(path)
    size = 0 if stat.S_ISDIR(s.st_mode) else s.st_size
    return s.st_mode, s.st_uid, s.st_gid, s.st_nlink, size, s.st_mtime < SET_TIME_MAX and s.st_mtime_ns
def xattrs(path):
    return {name: os.getxattr(path, name) for name in os.listxattr(path) if not name.startswith("security.")}

def on_path(choose, what, call):
    path = choose()
    compare("%s %s" % (what, path), lambda top: call(top + path))
def on_file(choose, what, flags, call):
    path = choose()
    compare("%s %s" % (what, path), opened(path, flags, call))
${RANDOM_CALL_KINDS}
def switch_to(number):
    global mount
    # Another mount need not see data before it is synced, closed or unlocked.
    while unsynced: os.fsync(unsynced.pop().descriptors[0])
    mount = number
def watch(is_reading):
    switch_to(1 - mount)
    for path in reversed(last_paths):
        on_path(lambda: path, "lstat", attributes)
        if is_reading: on_file(lambda: path, "read", os.O_RDONLY, content)
    switch_to(1 - mount)

def agree():
    # These fields differ from the local disk's, but the mounts must show the same.
    # The access time is left out, because the note of a read may arrive between the two calls.
    def fields(path):
        s = os.lstat(path)
        return s.st_ino, s.st_size, s.st_blocks, s.st_mtime_ns, s.st_ctime_ns
    switch_to(mount)
    for path in last_paths: compare("both mounts: lstat " + path, fields, (mounts[mount] + path, mounts[1 - mount] + path))

def phase():
    global here, sizes, user
    roots, descriptors = list(tops), []
    kinds = [luck.sample(CALLS, luck.choice([2, 4, 8])) + luck.choice(ADDED) for _ in mounts]
    sizes = luck.choice([[10], [0, 100, 3000], [3000, 40000], [10, 3000, 40000, 300000]])
    run, here = luck.choice([1, 3, 10, 40]), any_directory()
    watching, is_reading = luck.choice([0, 0.1, 1]), luck.random() < 0.5
    users = luck.choice([[0], [0], [0], [0, 1], [0, 1, 2]])
    # The kernel checks permissions on an open directory against attributes up to a second old.
    if users == [0] and here and luck.random() < 0.4:
        descriptors = [os.open(top + here, os.O_RDONLY) for top in tops[mount]]
        tops[mount] = [by_descriptor(each) + "/." for each in descriptors]
        kinds[1 - mount].append(move_here)
        history.append("mount %d: its paths begin at %s" % (mount, here))
    for _ in range(60):
        if luck.random() < 1 / run: switch_to(1 - mount)
        if not is_there(here): here = any_directory()
        user = luck.choice(users)
        luck.choice(RARE if luck.random() < 0.01 else kinds[mount])()
        user = 0
        if luck.random() < watching: watch(is_reading)
        if luck.random() < 0.02: agree()
    for each in descriptors: os.close(each)
    tops[:] = roots

os.umask(0)
with tempfile.TemporaryDirectory() as local:
    for top in local, mounts[0]: os.chmod(top, 0o777)
    # Other users may not pass the directories above.
    mounts = [by_descriptor(os.open(each, os.O_RDONLY)) + "/." for each in mounts]
    tops = [(each, local) for each in mounts]
    for _ in range(phases): phase()
    for number in range(len(mounts)):
        switch_to(number)
        look_at("", True)
`;
