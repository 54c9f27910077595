/**
 * The first mount appends for some seconds. On the second, several programs follow the file while
 * others ask for its size in each way that can raise it. The file has no zero byte.
 */
export const FOLLOWED_BY_MANY = `
import traceback
a, b, end = sys.argv[1], sys.argv[2], time.monotonic() + float(sys.argv[-1])
log = b + "/log"
write_file(a + "/log", b"x")
def repeat(step):
    while time.monotonic() < end: step()
def append():
    with open(a + "/log", "ab", buffering=0) as file: repeat(lambda: (file.write(b"x" * 37), os.fsync(file.fileno())))
def check(data):
    assert 0 not in data, "%d zeros in %d bytes" % (data.count(0), len(data))
    return data
def follow():
    with open(log, "rb", buffering=0) as file: repeat(lambda: check(file.read(8192)) or time.sleep(0.001))
def reread():
    fd = os.open(log, os.O_RDONLY)
    repeat(lambda: check(os.pread(fd, 8192, max(0, os.fstat(fd).st_size - 100))))
def reopen(): repeat(lambda: check(read_file(log)))
def look(): repeat(lambda: os.stat(log))
def list_all(): repeat(lambda: [entry.stat() for entry in os.scandir(b)])
children = []
for work in (append, follow, follow, reread, reread, reopen, look, list_all):
    child = os.fork()
    if child == 0:
        try: work()
        except BaseException:
            print(work.__name__, traceback.format_exc(limit=0), end="", file=sys.stderr, flush=True)
            os._exit(1)
        os._exit(0)
    children.append(child)
assert not any([os.waitpid(child, 0)[1] for child in children]), "a program has failed"
`;
