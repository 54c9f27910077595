/** Loaded into a process with `--import`. SIGUSR2 then ends all its threads, as a crash would. */

const threads = new Set<{ terminate(): unknown }>();
process.on('worker', (thread) => threads.add(thread));
process.on('SIGUSR2', () => {
  for (const thread of threads) thread.terminate();
  threads.clear();
});
