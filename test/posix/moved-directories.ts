/**
 * Two mounts move, replace and exchange nested directories, and a local tree does the same. No
 * other call looks at a directory between its renames. Some directories stay open.
 */
export const MOVED_DIRECTORIES = `
import ctypes, random, tempfile
a, b, steps = sys.argv[1], sys.argv[2], int(sys.argv[-1])
libc = ctypes.CDLL(None, use_errno=True)
def rename(top, old, new, flags):
    failed = libc.renameat2(-100, (top + old).encode(), -100, (top + new).encode(), flags)
    return errno.errorcode[ctypes.get_errno()] if failed else "ok"
def tree(top): return sorted(path[len(top):] for path, _, _ in os.walk(top))
pick = random.Random(steps).choice
with tempfile.TemporaryDirectory() as local:
    for top in (local, a):
        for name in "abcd": os.makedirs(top + "/" + name + "/a/b")
    held = [os.open(top + "/a/a", os.O_RDONLY) for top in (a, b)]
    tree(b)
    for step in range(steps):
        paths, top = tree(local), pick([a, b])
        old, new, flags = pick(paths[1:]), pick(paths) + "/" + pick("ab"), pick([0, 0, 1, 2])
        wanted, got = rename(local, old, new, flags), rename(top, old, new, flags)
        assert got == wanted, (step, top, old, new, flags, wanted, got)
        if len(tree(local)) < len(paths):
            for each in (local, top): os.mkdir(each + "/%d" % step)
    assert tree(a) == tree(b) == tree(local)
`;

/** A program holds the rename lock of the kernel most of the time. */
export const MOVED_BESIDE_RENAMES = `
a, b, jobs = sys.argv[1], sys.argv[2], int(sys.argv[-1])
for name in ("new", "done", "x", "y"): os.mkdir(a + "/" + name)
ended = []
def rename():
    write_file(b + "/x/f", b"")
    while not ended:
        os.rename(b + "/x/f", b + "/y/f")
        os.rename(b + "/y/f", b + "/x/f")
def work():
    try:
        for job in range(jobs):
            os.makedirs("%s/new/%d/inner" % (b, job))
            write_file("%s/new/%d/inner/f" % (b, job), b"x")
            held = os.open("%s/new/%d" % (b, job), os.O_RDONLY)
            os.rename("%s/new/%d" % (a, job), "%s/done/%d" % (a, job))
            assert read_file("%s/done/%d/inner/f" % (b, job)) == b"x"
            os.unlink("inner/f", dir_fd=held)
            fails(errno.ENOENT, os.stat, "%s/done/%d/inner/f" % (b, job))
            os.close(held)
    finally: ended.append(True)
in_parallel(lambda job: job(), [rename, work])
`;

/** Another mount moves directories of an upper layer while its overlay is not mounted. */
export const MOVED_BELOW_OVERLAY = `
a, b = sys.argv[1], sys.argv[2]
for name in ("lower", "work", "merged", "upper/new/job", "upper/running", "upper/done"): os.makedirs(a + "/" + name)
write_file(a + "/upper/new/job/f", b"x")
os.rename(b + "/upper/new/job", b + "/upper/running/job")
layers = "lowerdir={0}/lower,upperdir={0}/upper,workdir={0}/work".format(a)
libc.mount(b"overlay", (a + "/merged").encode(), b"overlay", 0, layers.encode())
try:
    for old, new in (("running", "done"), ("done", "new")):
        os.rename("%s/merged/%s/job" % (a, old), "%s/merged/%s/job" % (a, new))
        assert read_file("%s/merged/%s/job/f" % (a, new)) == b"x"
finally: libc.umount((a + "/merged").encode())
assert os.listdir(b + "/upper/new") == ["job"]
`;
