/** Loaded into a process with `--import`. SIGURG then ends all its threads, as a crash would. */

const threads = new Set<{ terminate(): unknown }>();
process.on('worker', (thread) => threads.add(thread));
process.on('SIGURG', () => {
  for (const thread of threads) thread.terminate();
  threads.clear();
});
