import { LAUNCHER } from '../support/machine.ts'
import { crossOutage } from './outages.ts'
import { DATA_PATHS } from './paths.ts'
import type { Plan } from './plan.ts'
import { Site } from './site.ts'

export interface RunOptions {
  readonly seed: number
  /** The `roost` script of the build to test. Default: this checkout's. */
  readonly launcher?: string | undefined
  readonly say?: (line: string) => void
}

interface Case {
  readonly title: string
  run(site: Site): Promise<void>
}

/** Runs all cases of a plan, and returns their faults. Outages mostly wait, so they run alongside on a grid of their own. */
export async function crossThresholds({ loads, outages }: Plan, options: RunOptions): Promise<string[]> {
  const { seed } = options
  const ofLoads = loads.map(({ name, path, sizes }): Case => ({
    title: `${name} (${sizes.length} items, ${sizes.reduce((sum, size) => sum + size, 0)} bytes)`,
    run: (site) => site.withItems(sizes, seed, () => DATA_PATHS[path].run(site, sizes.length)),
  }))
  const ofOutages = outages.map((outage): Case => ({
    title: `${outage.name} (${outage.fault}, ${Math.round(outage.ms)} ms)`,
    run: (site) => crossOutage(site, outage, seed),
  }))
  return (await Promise.all([runOnGrid(3, ofLoads, options), runOnGrid(2, ofOutages, options)])).flat()
}

async function runOnGrid(
  nodesCount: number,
  cases: readonly Case[],
  { launcher = LAUNCHER, say }: RunOptions,
): Promise<string[]> {
  if (cases.length === 0) return []
  const [site, faults] = [new Site(), [] as string[]]
  try {
    await site.start(nodesCount, launcher)
    for (const { title, run } of cases) {
      const startMs = performance.now()
      const found = await run(site).then(
        () => [],
        (error: Error) => [error.message],
      )
      const all = [...found, ...site.machines.flatMap(({ uncaught }) => uncaught.splice(0))]
      faults.push(...all.map((fault) => `${title}\n${fault}`))
      say?.(`${all.length > 0 ? 'FAILED' : 'ok'} ${((performance.now() - startMs) / 1_000).toFixed(1)} s ${title}`)
    }
    return faults
  } finally {
    await site.end()
  }
}
