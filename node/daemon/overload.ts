import { cpus, loadavg } from 'node:os'

/** Jobs that fill the machine keep one task runnable per core, which does not count. */
const TASKS_PER_CORE_MAX = 1.5

/** Returns whether so many tasks compete for this machine's cores that the daemon's own work takes much longer. */
export function isOverloaded(): boolean {
  const [load = 0] = loadavg()
  return load > TASKS_PER_CORE_MAX && load > TASKS_PER_CORE_MAX * cpus().length
}
