import { execFile, execFileSync } from 'node:child_process'
import { chmodSync, mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { SlowNetwork, type LinkSpeed } from './slow-network.ts'

const CHECKOUT = join(import.meta.dirname, '../..')
const COMMAND_MS_MAX = 900_000
/** How long new machines take to finish measuring themselves. */
const SETTLE_MS = 8_000

/** A grid on a slow network. Host N is named `mN` and belongs to the member `userN`. */
export interface SlowGrid {
  readonly dir: string
  readonly network: SlowNetwork
  /** Runs a Bash script on a host, in `dir`, with `roost` on the path. Returns its output. */
  on(host: number, script: string): Promise<string>
  /** Adds a script to run before the daemons stop. */
  finally(host: number, script: string): void
}

/** Starts a grid, calls `run`, and always removes the grid afterwards. */
export async function withSlowGrid(
  hostsCount: number,
  speed: LinkSpeed,
  run: (grid: SlowGrid) => Promise<void>,
): Promise<void> {
  const dir = mkdtempSync(join(tmpdir(), 'roost-wan-'))
  chmodSync(dir, 0o755)
  const network = new SlowNetwork()
  const endings: (() => Promise<unknown>)[] = []
  const on = async (host: number, script: string): Promise<string> => {
    const env = {
      ...process.env,
      PATH: `${CHECKOUT}:${process.env['PATH']}`,
      ROOST_DATA: `${dir}/m${host}/data`,
      ROOST_CONFIG_DIR: `${dir}/m${host}/config`,
      XDG_CACHE_HOME: `${dir}/cache`,
      ROOST_USER_NAME: `user${host}`,
      ROOST_NAME: `m${host}`,
    }
    const [program, ...args] = [...network.through(host), 'bash', '-ec', `exec </dev/null\n${script}`] as const
    return (await promisify(execFile)(program, args, { cwd: dir, env, timeout: COMMAND_MS_MAX })).stdout
  }
  const grid: SlowGrid = { dir, network, on, finally: (host, script) => endings.unshift(() => on(host, script)) }
  const interrupted = Promise.withResolvers<never>()
  const onSignal = (signal: string): void => interrupted.reject(new Error(`interrupted by ${signal}`))
  process.on('SIGINT', onSignal).on('SIGTERM', onSignal)
  try {
    await network.start(dir, hostsCount, speed)
    await Promise.race([joinAll(grid, hostsCount).then(() => run(grid)), interrupted.promise])
  } finally {
    for (const end of endings) await end().catch(() => {})
    await Promise.allSettled(Array.from({ length: hostsCount }, (_, index) => on(index + 1, 'roost down')))
    network.end()
    execFileSync('rm', ['-rf', '--one-file-system', dir])
    process.off('SIGINT', onSignal).off('SIGTERM', onSignal)
  }
}

async function joinAll({ on }: SlowGrid, hostsCount: number): Promise<void> {
  await on(1, 'roost up --detach')
  for (let host = 2; host <= hostsCount; host++)
    await on(host, `roost join ${/roost1-\S+/.exec(await on(1, 'roost invite'))?.[0]}`)
  await sleep(SETTLE_MS)
}
