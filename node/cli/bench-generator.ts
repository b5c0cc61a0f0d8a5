/** The load generator that a storage node starts for `openlake bench cluster`. It takes orders from node/generator/process.ts. */
import { writeFileSync } from 'node:fs';
import { loadAddon } from '../engine/addon.ts';
import type { Message, Order } from '../generator/process.ts';
import { messageOf } from '../text/message-of.ts';
import { formatSize } from '../text/size.ts';

const MEMORY_CHECK_MS = 50;
const PROGRESS_MS = 200;

const addon = loadAddon();

function tell(message: Message, sent?: () => void): void {
  process.send?.(message, () => sent?.());
}

/** An exit would wait for the threads of the load. */
function endNow(): void {
  process.kill(process.pid, 'SIGKILL');
}

function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}

async function run({ load, memoryBytes }: Order): Promise<void> {
  const writes = load.work === 'write' || load.work === 'checkpoint';
  const untilMeasuredMs = load.startMs + load.warmUpMs - Date.now();
  const cpu: { from: number; until?: number } = { from: cpuSeconds() };
  const checkMemory = (): void => {
    if (process.memoryUsage.rss() <= memoryBytes) return;
    tell(
      { kind: 'failed', problem: `the load generator needs more than the ${formatSize(memoryBytes)} of memory that the node can spare` },
      endNow,
    );
  };
  const timers = [
    setTimeout(() => (cpu.from = cpuSeconds()), Math.max(0, untilMeasuredMs)),
    writes
      ? setInterval(() => tell({ kind: 'progress', written: addon.loadProgress() }), PROGRESS_MS)
      : setTimeout(() => (cpu.until = cpuSeconds()), Math.max(0, untilMeasuredMs + load.durationMs)),
    setInterval(checkMemory, MEMORY_CHECK_MS),
  ];
  try {
    const result = await addon.runLoad(load);
    tell({ kind: 'done', figures: { ...result, written: addon.loadProgress(), cpuSeconds: (cpu.until ?? cpuSeconds()) - cpu.from } });
  } catch (error) {
    tell({ kind: 'failed', problem: messageOf(error) });
  } finally {
    for (const timer of timers) clearTimeout(timer);
  }
}

try {
  writeFileSync('/proc/self/oom_score_adj', '1000');
} catch {
  // Only Linux has the score, which makes its OOM killer choose this process before the node.
}
process.on('disconnect', endNow);
process.on('message', (order: Order) => void run(order));
tell({ kind: 'ready' });
