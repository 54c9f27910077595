/** The calls of `RANDOM_CALLS`. That program defines the functions and variables that they use. */
export const RANDOM_CALL_KINDS = `
def mkdir(): on_path(new_path, "mkdir", os.mkdir)
def rmdir(): on_path(old_path, "rmdir", os.rmdir)
def unlink(): on_path(old_path, "unlink", os.unlink)
def lstat(): on_path(luck.choice([old_path, new_path]), "lstat", attributes)
def getxattr(): on_path(old_path, "getxattr", xattrs)
def read(): on_file(old_path, "read", os.O_RDONLY, content)
def write():
    flags = os.O_WRONLY | os.O_CREAT | luck.choice([0, os.O_TRUNC, os.O_EXCL, os.O_APPEND])
    some = data()
    on_file(new_path, "write %d, flags %o" % (len(some), flags), flags, lambda d: os.write(d, some))
def truncate():
    size = offset()
    on_file(old_path, "truncate %d" % size, os.O_WRONLY, lambda d: os.ftruncate(d, size))
def chmod():
    # Linux does not tell FUSE when to clear a setgid bit without group execution.
    mode = 0o700 | luck.randrange(64) | luck.choice([0, 0, 0, 0o77, 0o1077, 0o2070, 0o4000])
    on_path(old_path, "chmod %o" % mode, lambda path: os.chmod(path, mode))
def chown():
    owner = luck.randrange(3), luck.randrange(-1, 3)
    on_path(old_path, "chown %d:%d" % owner, lambda path: os.chown(path, *owner))
def utime():
    ns = luck.randrange(SET_TIME_MAX * 10 ** 9)
    on_path(old_path, "utime %d" % ns, lambda path: os.utime(path, ns=(ns, ns)))
def setxattr():
    name, value = "user.%d" % luck.randrange(3), luck.randbytes(8)
    on_path(old_path, "setxattr " + name, lambda path: os.setxattr(path, name, value))
def removexattr():
    name = "user.%d" % luck.randrange(3)
    on_path(old_path, "removexattr " + name, lambda path: os.removexattr(path, name))
def setfacl():
    name = "system.posix_acl_" + luck.choice(["access", "default"])
    tags = [(1, -1, 7), (2, luck.randrange(3), None), (4, -1, 7), (16, -1, luck.randrange(8) | 1), (32, -1, None)]
    acl = struct.pack("I", 2) + b"".join(struct.pack("HHi", tag, bits or luck.randrange(8), who) for tag, who, bits in tags)
    on_path(old_path, "set " + name, lambda path: os.setxattr(path, name, acl))
def symlink():
    target = "n%d" % luck.randrange(NAMES)
    on_path(new_path, "symlink to " + target, lambda path: os.symlink(target, path))
def readlink(): on_path(old_path, "readlink", os.readlink)
def fallocate():
    mode, at, length = luck.choice([0, 1, 3, 16, 17]), offset(), offset() + 1
    call = lambda d: libc.fallocate(d, mode, ctypes.c_long(at), ctypes.c_long(length))
    on_file(old_path, "fallocate %d, %d at %d" % (mode, length, at), os.O_WRONLY, call)
def copy_range():
    old, new, start, at, length = old_path(), new_path(), offset(), offset(), offset()
    def copy(source, target):
        if os.path.sameopenfile(source, target): return None
        done = 0
        while count := copy_file_range(source, target, length - done, start + done, at + done): done += count
        return done
    to_new = lambda top, source: opened(new, os.O_WRONLY | os.O_CREAT, lambda target: copy(source, target))(top)
    call = lambda top: opened(old, os.O_RDONLY, lambda source: to_new(top, source))(top)
    compare("copy %d at %d of %s to %d of %s" % (length, start, old, at, new), call)
def mapped(call):
    def run(descriptor):
        if os.fstat(descriptor).st_size == 0: return None
        with mmap.mmap(descriptor, 0) as memory: return call(memory)
    return run
def read_mapped(): on_file(old_path, "read a map of", os.O_RDWR, mapped(zlib.crc32))
def write_mapped():
    some, at = data(), offset()
    def store(memory):
        start = at % len(memory)
        memory[start:start + len(some)] = some[:len(memory) - start]
    # A store of another user clears setuid, unlike on the local disk.
    if user == 0: on_file(old_path, "store %d at %d in a map of" % (len(some), at), os.O_RDWR, mapped(store))
def give_name(descriptor, path):
    libc.linkat(AT_FDCWD, by_descriptor(descriptor).encode(), AT_FDCWD, path.encode(), AT_SYMLINK_FOLLOW)
def tmpfile():
    # In a removed directory, ext4 gives EPERM and not ENOENT.
    if not is_there(here) or os.stat(tops[mount][1] + here).st_nlink == 0: return
    new, some = new_path(), data()
    fill = lambda top: lambda d: (os.write(d, some), give_name(d, top + new))
    call = lambda top: opened(here + "/", os.O_WRONLY | os.O_TMPFILE, fill(top))(top)
    compare("write %d to a file in %s, and name it %s" % (len(some), here, new), call)
def save():
    temporary, path, some, is_synced = new_path(), old_path(), data(), luck.random() < 0.5
    fill = opened(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, lambda d: (os.write(d, some), is_synced and os.fsync(d)))
    compare("save %d by %s as %s" % (len(some), temporary, path), lambda top: (fill(top), os.rename(top + temporary, top + path)))
def move_here():
    global here
    old, new = here, "%s/n%d" % (any_directory(), luck.randrange(NAMES))
    if old and compare("rename %s %s" % (old, new), lambda top: os.rename(top + old, top + new)) is None: here = new
def rename():
    old, new, flags = old_path(), luck.choice([old_path, new_path])(), luck.choice([0, 0, 1, 2])
    call = lambda top: libc.renameat2(AT_FDCWD, (top + old).encode(), AT_FDCWD, (top + new).encode(), flags)
    compare("rename %s %s, flags %d" % (old, new, flags), call)
def link():
    old, new = old_path(), new_path()
    compare("link %s %s" % (old, new), lambda top: os.link(top + old, top + new))
def look_at(directory, is_deep):
    listed = compare("list " + directory, lambda top: entries(top + directory))
    for name, is_directory in [] if isinstance(listed, str) else listed:
        path = directory + "/" + name
        on_path(lambda: path, "lstat", attributes)
        if is_deep and is_directory: look_at(path, True)
        elif is_deep: on_file(lambda: path, "read", os.O_RDONLY, content)
def ls(): look_at(here, False)
def walk(): look_at(any_directory(), True)
def remove_tree():
    directory = any_directory()
    # Another user may fail half way, and the two listings have different orders.
    if directory and user == 0: on_path(lambda: directory, "remove tree", shutil.rmtree)
def rest(): time.sleep(luck.choice([0.005, 0.06, 0.25]))

def hold():
    if len(handles) >= 10: return
    path = old_path()
    flags = os.O_RDWR | os.O_CREAT | luck.choice([0, 0, 0, os.O_APPEND])
    got, wanted = both("open %s, flags %o" % (path, flags), lambda top: os.open(top + path, flags, 0o644))
    if isinstance(got, str) or isinstance(wanted, str): return expect(got, wanted)
    handles.append(Handle(mount, user, path, (got, wanted)))
def on_handle(what, call):
    global user
    own = [each for each in handles if each.mount == mount]
    handle = luck.choice(own) if own else None
    # A write clears setuid if the user who has opened the file lacks the privilege to keep it.
    if handle: user = handle.user
    return handle, handle and compare("%s of %s" % (what, handle), call, handle.descriptors)
def range_lock(descriptor, kind, start, length):
    fcntl.fcntl(descriptor, fcntl.F_OFD_SETLK, struct.pack("hhqqi4x", kind, 0, start, length, 0))
def close():
    # After close alone, other mounts would find the locks free only a moment later.
    def call(descriptor):
        fcntl.flock(descriptor, fcntl.LOCK_UN)
        range_lock(descriptor, fcntl.F_UNLCK, 0, 0)
        os.close(descriptor)
    handle, _ = on_handle("close", call)
    if handle:
        handles.remove(handle)
        unsynced.discard(handle)
def pwrite():
    some, at = data(), offset()
    handle, _ = on_handle("pwrite %d at %d" % (len(some), at), lambda d: os.pwrite(d, some, at))
    if handle: unsynced.add(handle)
def ftruncate():
    size = offset()
    on_handle("ftruncate %d" % size, lambda d: os.ftruncate(d, size))
def fsync(): on_handle("fsync", os.fsync)
def flock():
    kind = luck.choice([fcntl.LOCK_SH, fcntl.LOCK_EX, fcntl.LOCK_UN, fcntl.LOCK_UN])
    def call(descriptor):
        fcntl.flock(descriptor, kind | fcntl.LOCK_NB)
        return kind != fcntl.LOCK_UN and content(descriptor)
    on_handle("flock %d and read" % kind, call)
def write_locked():
    some, at = data(), offset()
    def call(descriptor):
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        os.pwrite(descriptor, some, at)
        fcntl.flock(descriptor, fcntl.LOCK_UN)
    on_handle("pwrite %d at %d under flock" % (len(some), at), call)
def lock_range():
    kind = luck.choice([fcntl.F_RDLCK, fcntl.F_WRLCK, fcntl.F_UNLCK, fcntl.F_UNLCK])
    lock = (kind, luck.randrange(6), luck.randrange(4))
    on_handle("lock %r" % (lock,), lambda d: range_lock(d, *lock))

CALLS = [mkdir, rmdir, unlink, lstat, getxattr, read, write, truncate, chmod, chown, utime, setxattr,
         removexattr, setfacl, symlink, readlink, fallocate, copy_range, read_mapped, write_mapped, tmpfile,
         save, rename, link, ls, hold, close, pwrite, ftruncate, fsync, flock, write_locked, lock_range]
RARE = [walk, remove_tree, move_here, move_here, rest, rest]
ADDED = [[write, mkdir], [write, lstat, read], [hold, pwrite, flock, write_locked, lock_range]]
`;
