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
