import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { execFileSync } from 'node:child_process'

/** Process statistics from proc_pid_stat(5) and proc_pid_status(5). Linux only, like the benchmarks. */

/** Resident memory, in MiB. */
export function residentMib(pid: number): number {
  return mibOf(pid, 'VmRSS')
}

/** Returns the peak resident memory of a process, in MiB. */
export function peakResidentMib(pid: number): number {
  return mibOf(pid, 'VmHWM')
}

/** Makes the peak resident memory of a process start again from its present size. */
export function resetPeakResident(pid: number): void {
  writeFileSync(`/proc/${pid}/clear_refs`, '5')
}

function mibOf(pid: number, field: string): number {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8')
  return Number(new RegExp(`^${field}:\\s+(\\d+)`, 'm').exec(status)![1]) / 1024
}

/** Processor time used so far, user and system, in seconds. */
export function cpuSeconds(pid: number): number {
  const fields = statOf(pid)
  return (fields[11]! + fields[12]!) / ticksPerSecond
}

/** Returns the processor time of some processes and all their descendants, living or reaped, in seconds. */
export function familyCpuSeconds(pids: readonly number[]): number {
  const family = new Set(pids)
  let ticks = 0
  for (const pid of family)
    try {
      for (const count of statOf(pid).slice(11, 15)) ticks += count
      for (const task of readdirSync(`/proc/${pid}/task`))
        for (const child of readFileSync(`/proc/${pid}/task/${task}/children`, 'utf8').match(/\d+/g) ?? [])
          family.add(Number(child))
    } catch (thrown) {
      // A process or thread may end meanwhile.
      if (!['ENOENT', 'ESRCH'].includes((thrown as NodeJS.ErrnoException).code ?? '')) throw thrown
    }
  return ticks / ticksPerSecond
}

/** Returns the fields that follow a process's name. */
function statOf(pid: number): number[] {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
  return stat
    .slice(stat.lastIndexOf(')') + 2)
    .split(' ')
    .map(Number)
}

/** Returns the CPU time of a process's live threads. Unlike `cpuSeconds`, it is not rounded to ticks of 10 ms. */
export function preciseCpuMs(pid: number): number {
  const nanoseconds = (task: string): number =>
    Number.parseInt(readFileSync(`/proc/${pid}/task/${task}/schedstat`, 'utf8'))
  return readdirSync(`/proc/${pid}/task`).reduce((sum, task) => sum + nanoseconds(task) / 1e6, 0)
}

const ticksPerSecond = Number(execFileSync('getconf', ['CLK_TCK'], { encoding: 'utf8' }))
