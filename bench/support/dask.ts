import { execFile } from 'node:child_process'
import { promisify } from 'node:util'

/** Tasks per second from one `Client.map`, on three workers with four threads each. */
export interface DaskRates {
  /** Each task spawns `true`. */
  readonly spawned: number
  readonly noOp: number
}

/** Runs a script that measures Dask and prints one JSON object per line, and picks out its rates. */
export async function daskRates(script: string, tasksCount: number): Promise<DaskRates> {
  const { stdout } = await promisify(execFile)('bash', [script, String(tasksCount)])
  const lines = stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as { what?: string; tasks_per_s?: number })
  const rateOf = (kind: string): number => {
    const rate = lines.find(({ what }) => what?.includes(`tasks ${kind}, one map`))?.tasks_per_s
    if (rate === undefined) throw new Error(`${script} printed no rate for "${kind}"`)
    return rate
  }
  return { spawned: rateOf('spawning true'), noOp: rateOf('no-op Python') }
}
