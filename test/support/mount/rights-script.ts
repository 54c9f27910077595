/**
 * A Python program for comparing the rights of two callers. `make DIR` builds files and directories
 * with many kinds of rights for the user 700:800. `try DIR` makes each call on each of them, and
 * prints a line with the outcome and with the owner and mode that the call has left.
 */
export const RIGHTS_SCRIPT = `
import errno, os, stat, struct, subprocess, sys
os.umask(0)
os.chdir(sys.argv[2])
ACL = "system.posix_acl_access"
def acl(*named, mask=7, other=0):
    entries = sorted([(1, 7, -1), (4, 0, -1), (16, mask, -1), (32, other, -1), *named])
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
KINDS = {
    "closed": (0, 0, 0o770), "read": (5, 5, 0o744), "search": (5, 5, 0o711), "public": (0, 0, 0o755),
    "write": (5, 5, 0o733), "sticky": (5, 5, 0o1777), "setid": (5, 5, 0o6777),
    "own": (700, 5, 0o1700), "own-closed": (700, 800, 0o077),
    "group": (5, 800, 0o2070), "group-closed": (5, 800, 0o707),
    "acl-user": (5, 5, 0, acl((2, 7, 700))), "acl-mask": (5, 5, 0, acl((8, 7, 800), mask=5)),
    "acl-closed": (5, 5, 0, acl((2, 0, 700), other=7)),
}
def opened(path, flags, mode=0, data=b""):
    fd = os.open(path, flags, mode)
    if data: os.write(fd, data)
    os.close(fd)
def make(uid, gid, mode, entries=None):
    for name in ("d", "d/sub"): os.mkdir(name)
    for name in ("f", "cut", "emptied", "d/a", "d/b", "d/c", "spare"):
        opened(name, os.O_CREAT | os.O_WRONLY, 0o644, b"#!/bin/true\\n")
    for name in ("user.a", "trusted.a"): os.setxattr("f", name, b"1")
    for name in ("f", "cut", "emptied", "d"):
        os.chown(name, uid, gid)
        os.chmod(name, mode)
        if entries: os.setxattr(name, ACL, entries)
CALLS = [
    ("access", "f", lambda p: [os.access(p, bit) for bit in (4, 2, 1)]),
    ("read", "f", lambda p: opened(p, os.O_RDONLY)),
    ("run", "./f", lambda p: subprocess.call([p])),
    ("link", "f", lambda p: os.link(p, "linked")),
    ("write", "f", lambda p: opened(p, os.O_WRONLY, data=b"#")),
    ("truncate", "cut", lambda p: os.truncate(p, 1)),
    ("O_TRUNC", "emptied", lambda p: opened(p, os.O_WRONLY | os.O_TRUNC)),
    ("touch", "f", os.utime),
    ("utime", "f", lambda p: os.utime(p, (1, 1))),
    ("listxattr", "f", os.listxattr),
    *[("get " + n, "f", lambda p, n=n: os.getxattr(p, n)) for n in ("user.a", "trusted.a")],
    *[("set " + n, "d", lambda p, n=n: os.setxattr(p, n, b"2")) for n in ("user.a", "trusted.a", "security.a")],
    ("removexattr", "f", lambda p: os.removexattr(p, "user.a")),
    ("chmod", "f", lambda p: os.chmod(p, 0o6750)),
    ("chown", "f", lambda p: os.chown(p, 0, -1)),
    *[("chgrp %d" % g, "f", lambda p, g=g: os.chown(p, -1, g)) for g in (0, 800)],
    ("setfacl", "cut", lambda p: os.setxattr(p, ACL, acl((2, 7, 9)))),
    ("list", "d", lambda p: sorted(os.listdir(p))),
    ("lookup", "d/a", lambda p: opened(p, os.O_RDONLY)),
    ("absent", "d/none", os.stat),
    ("create", "d/new", lambda p: opened(p, os.O_CREAT | os.O_WRONLY, 0o2555)),
    ("tmpfile", "d", lambda p: opened(p, os.O_TMPFILE | os.O_WRONLY)),
    ("mkdir", "d/dir", lambda p: os.mkdir(p, 0o700)),
    ("below", "d/dir/fifo", os.mkfifo),
    ("symlink", "d/link", lambda p: os.symlink("a", p)),
    ("device", "d/null", lambda p: os.mknod(p, stat.S_IFCHR, os.makedev(1, 3))),
    ("unlink", "d/a", os.unlink),
    ("rmdir", "d", lambda p: os.rmdir("d/sub")),
    ("move out", "d/b", lambda p: os.rename(p, "out")),
    ("replace", "d/c", lambda p: os.rename("spare", p)),
    ("move", "d", lambda p: os.rename(p, "../moved-" + kind)),
]
def outcome(call, path):
    try: return call(path)
    except OSError as error: return errno.errorcode[error.errno]
def state(path):
    found = os.lstat(path)
    return "%d:%d %o" % (found.st_uid, found.st_gid, found.st_mode)
for kind, rights in KINDS.items():
    if sys.argv[1] == "make": os.mkdir(kind)
    os.chdir(kind)
    if sys.argv[1] == "make": make(*rights)
    else:
        for name, path, call in CALLS: print(name, kind, outcome(call, path), outcome(state, path))
    os.chdir("..")
`;
