"""Makes system calls as any user. Each line of input is a request in JSON, and gets one answer."""
import errno, json, os, stat, sys

LISTS = ["system.posix_acl_access", "system.posix_acl_default"]


def read(path):
    with open(path) as file: return file.read()


def write(path, content, mode=0o666):
    # With O_CREAT, fs.protected_regular could refuse an existing file.
    fd = os.open(path, os.O_WRONLY | (os.O_TRUNC if os.path.exists(path) else os.O_CREAT), mode)
    try: os.write(fd, content.encode())
    finally: os.close(fd)


def long_listing(path):
    names = sorted(os.listdir(path))
    for name in names: os.lstat(path + "/" + name)
    return " ".join(names)


def visible(path):
    """The names that find(1) prints, and the contents that grep -r reads."""
    seen = []
    for directory, folders, files in os.walk(path):
        seen += folders + files
        for name in files:
            try: seen.append(read(directory + "/" + name))
            except OSError: pass
    return " ".join(seen)


def describe(top):
    nodes = []
    for directory, folders, files in os.walk(top):
        for path in (directory + "/" + name for name in folders + files):
            found = os.lstat(path)
            if stat.S_ISLNK(found.st_mode): continue
            is_file = stat.S_ISREG(found.st_mode)
            lists = [os.getxattr(path, name).hex() if name in os.listxattr(path) else "" for name in LISTS]
            nodes.append({
                "path": path[len(top) + 1:], "uid": found.st_uid, "gid": found.st_gid,
                "mode": "%o" % stat.S_IMODE(found.st_mode), "lists": lists, "content": read(path) if is_file else None,
            })
    return nodes


CALLS = {
    "read": read, "write": write, "list": long_listing, "search": visible, "describe": describe,
    "mkdir": os.mkdir, "unlink": os.unlink, "rmdir": os.rmdir, "rename": os.rename, "chmod": os.chmod,
    "chgrp": lambda path, gid: os.chown(path, -1, gid), "chown": os.chown, "link": os.link, "symlink": os.symlink,
    "copy": lambda source, target: write(target, read(source), os.stat(source).st_mode & 0o777),
    "setxattr": lambda path, name, value: os.setxattr(path, name, bytes.fromhex(value)),
}

os.umask(0o022)
for line in sys.stdin:
    person, call, args = json.loads(line)
    os.setgroups(person["groups"])
    os.setegid(person["gid"])
    os.seteuid(person["uid"])
    try: answer = {"value": CALLS[call](*args)}
    except OSError as error: answer = {"error": errno.errorcode[error.errno]}
    os.seteuid(0)
    print(json.dumps(answer), flush=True)
