import { execFileSync, spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { cpuSeconds } from './process.ts'

/** Restarts this benchmark in a network namespace of its own, so that loopback carries only its traffic. */
export function usePrivateLoopback(): void {
  if (process.env['ROOST_BENCH_NAMESPACE']) return void execFileSync('ip', ['link', 'set', 'lo', 'up'])
  if (spawnSync('unshare', ['--net', 'true']).status !== 0)
    return console.log('cannot create a network namespace, so traffic includes other programs; run this as root')
  const env = { ...process.env, ROOST_BENCH_NAMESPACE: '1' }
  process.exit(spawnSync('unshare', ['--net', ...process.argv], { env, stdio: 'inherit' }).status ?? 1)
}

export function totalCpuSeconds(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + cpuSeconds(pid), 0)
}

export interface IdleCost {
  readonly cpuPercent: number
  /** Includes TCP and IP headers. */
  readonly bytesPerSecond: number
}

/** Measures the mean cost of one of these processes over the next `windowMs`. */
export async function measureIdleCost(pids: readonly number[], windowMs: number): Promise<IdleCost> {
  const loopbackBytes = (): number => Number(/\blo:\s*(\d+)/.exec(readFileSync('/proc/net/dev', 'utf8'))![1])
  const [cpuBefore, bytesBefore] = [totalCpuSeconds(pids), loopbackBytes()]
  await sleep(windowMs)
  const processSeconds = (pids.length * windowMs) / 1_000
  return {
    cpuPercent: (100 * (totalCpuSeconds(pids) - cpuBefore)) / processSeconds,
    bytesPerSecond: (loopbackBytes() - bytesBefore) / processSeconds,
  }
}
