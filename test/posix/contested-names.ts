/** Two workers on each mount. The last argument is the number of rounds. */
const WORKERS = `
import collections
dirs, rounds = sys.argv[1:-1], int(sys.argv[-1])
NOREPLACE, EXCHANGE = 1, 2
def rename(old, new, flags=0): libc.renameat2(-100, old.encode(), -100, new.encode(), flags)
def won(losses, call, *args):
    try: call(*args)
    except OSError as error:
        if error.errno not in losses: raise
        return False
    return True
def workers(work):
    results = []
    in_parallel(lambda top: results.extend(work(top)), dirs * 2)
    return collections.Counter(results)
def make(kind, path):
    if kind == "directory": return os.mkdir(path)
    write_file(path, b"x")
    if kind == "linked": os.link(path, "%s/link-%d" % (dirs[0], os.stat(path).st_ino))
`;

/** Workers claim the jobs of a queue. Each job has one winner. A loser finds it gone, or taken. */
export const CLAIMED_JOBS = `${WORKERS}
TAKEN = [errno.ENOENT, errno.EEXIST]
def queue(label, kind, claim, prepare=lambda target: None, target="running/", losses=[errno.ENOENT]):
    for folder in ("new", "running"): os.makedirs("%s/%s/%s" % (dirs[0], label, folder))
    jobs = ["job-%03d" % n for n in range(rounds)]
    for job in jobs:
        make(kind, "%s/%s/new/%s" % (dirs[0], label, job))
        prepare("%s/%s/%s%s" % (dirs[0], label, target, job))
    def work(top):
        top = "%s/%s/" % (top, label)
        while left := sorted(set(os.listdir(top + "new")) & set(jobs)):
            if won(losses, claim, top + "new/" + left[0], top + target + left[0]): yield left[0]
    claims = workers(work)
    assert claims == collections.Counter(jobs), (label, claims - collections.Counter(jobs))
for kind in ("file", "linked", "directory"):
    queue(kind, kind, rename)
    queue(kind + "-beside", kind, rename, target="new/taken-")
    queue(kind + "-noreplace", kind, lambda old, new: rename(old, new, NOREPLACE), losses=TAKEN)
queue("replace", "file", rename, prepare=lambda target: write_file(target, b"old"))
queue("unlink", "file", lambda old, _: os.unlink(old))
queue("rmdir", "directory", lambda old, _: os.rmdir(old))
queue("link", "file", lambda old, new: (os.link(old, new), os.unlink(old)), losses=TAKEN)
`;

/** A token goes back and forth, and two files change places. No success is without its effect. */
export const PASSED_TOKENS = `${WORKERS}
for kind in ("file", "linked", "directory"):
    make(kind, "%s/%s-free" % (dirs[0], kind))
    def work(top):
        free, taken = "%s/%s-free" % (top, kind), "%s/%s-taken" % (top, kind)
        for _ in range(rounds):
            if won([errno.ENOENT], rename, free, taken): yield "taken"
            won([errno.ENOENT], lambda: os.close(os.open(taken, os.O_RDONLY)))
            if won([errno.ENOENT], rename, taken, free): yield "freed"
    moves = workers(work)
    assert moves["taken"] - moves["freed"] == os.path.exists("%s/%s-taken" % (dirs[0], kind)), (kind, moves)
for attempt in range(4):
    for name in "ab": write_file("%s/%s" % (dirs[0], name), name.encode())
    swaps = workers(lambda top: [rename(top + "/a", top + "/b", EXCHANGE) for _ in range(rounds // 4)])
    assert read_file(dirs[0] + "/a") == (b"a", b"b")[swaps[None] % 2], "an exchange was left out"
`;

/** The lookups that guard a rename change nothing for other calls. */
export const USED_AFTER_RENAME = `${WORKERS}
a, b = dirs[:2]
top = os.open(b, os.O_RDONLY)
for n in range(rounds):
    old, new = "old-%d" % n, "new-%d" % n
    os.makedirs("%s/%s/%s" % (a, old, old))
    for name in ("f", "g"): write_file("%s/%s/%s/%s" % (a, old, old, name), name.encode())
    for name in ("f", "g"): os.stat("%s/%s/%s/%s" % (b, old, old, name))
    os.rename("%s/%s" % (a, old), "%s/%s" % (a, new))
    os.rename("%s/%s/%s" % (a, new, old), "%s/%s/%s" % (a, new, new))
    inner = "%s/%s/" % (new, new)
    for name in ("f", "g"): os.rename(a + "/" + inner + name, a + "/" + inner + name + "2")
    if n % 3 == 1: fails(errno.EEXIST, os.mkdir, b + "/" + new)
    if n % 3 == 1: fails(errno.EEXIST, os.symlink, "x", b + "/" + inner + "f2")
    if n % 3 == 0: os.close(os.open(inner + "f2", os.O_RDONLY, dir_fd=top))
    os.chdir(b + "/" + inner)
    os.rename("f2", "g2")
    assert read_file("g2") == b"f" and os.getcwd() == os.path.realpath(b + "/" + inner)
    os.link("g2", "h")
    os.rename("g2", "h")
    assert sorted(os.listdir(".")) == ["g2", "h"]
`;
