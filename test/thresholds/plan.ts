import { pick, seededRng, shuffle, type Rng } from '../../overlay/index.ts'
import { constantAt } from './constants.ts'
import { FAULTS, type Outage } from './outages.ts'
import { DATA_PATHS, type DataPath } from './paths.ts'
import { THRESHOLDS, type Limit } from './table.ts'

/** This many consecutive seeds run every case. */
export const SEEDS_COUNT = 10
/** Items up to this size cross their thresholds together, in one case for each path. */
const COMBINED_BYTES_MAX = 8 * 1024 ** 2
const SMALL_BYTES_MAX = 200
/** The estimated CPU seconds that the short form spends on the paths that its fixed cases leave out. */
const SHORT_SECONDS = 16

/** Items of these sizes, to be sent along one path. */
export interface Load {
  readonly name: string
  readonly path: DataPath
  readonly sizes: readonly number[]
}

export interface Plan {
  readonly loads: readonly Load[]
  readonly outages: readonly Outage[]
}

/** Returns every case. The seed chooses the amounts and the faults, but not the names or their order. */
export function wholePlan(seed: number): Plan {
  const rng = seededRng(seed)
  const [loads, outages] = [[] as Load[], [] as Outage[]]
  const combined = new Map<DataPath, number[]>()
  for (const [limit, kind, ...paths] of THRESHOLDS) {
    const [label, value] = resolve(limit)
    for (const [side, amount] of sidesOf(value, rng))
      for (const target of paths) {
        const [name, path] = [`${target}: ${side} ${label}`, target as DataPath]
        if (kind === 'outage')
          outages.push({
            name,
            path: target as Outage['path'],
            ms: side === 'below' ? 0.7 * value : amount,
            fault: pick(FAULTS, rng)!,
          })
        else if (kind === 'count')
          loads.push({ name, path, sizes: Array.from({ length: amount }, () => rng.below(SMALL_BYTES_MAX)) })
        else if (kind === 'total')
          for (const [shape, sizes] of shapesOf(amount, value, rng))
            loads.push({ name: `${name}, in ${shape}`, path, sizes })
        else if (value > COMBINED_BYTES_MAX) loads.push({ name, path, sizes: [amount] })
        else combined.set(path, [...(combined.get(path) ?? [0]), amount])
      }
  }
  const items = [...combined].map(([path, sizes]) => ({ name: `${path}: every item size`, path, sizes }))
  return { loads: [...items, ...loads], outages }
}

/** Deals the cases to the seeds like cards, the most expensive first. */
export function longPlan(seed: number): Plan {
  const isDealt = (_: unknown, at: number): boolean => (at + seed) % SEEDS_COUNT === 0
  const byCost = wholePlan(0).loads.toSorted((one, other) => secondsOf(other) - secondsOf(one))
  const names = new Set(byCost.filter(isDealt).map(({ name }) => name))
  const { loads, outages } = wholePlan(seed)
  return { loads: loads.filter(({ name }) => names.has(name)), outages: outages.filter(isDealt) }
}

/** Takes every item size, the largest total, a kill that outlasts a restart, and a seeded choice of other upper sides. */
export function shortPlan(seed: number): Plan {
  const { loads, outages } = wholePlan(seed)
  const chosen = loads.filter(({ name }) => /every item size|^results: above resultBackup, in two/.test(name))
  let leftSeconds = SHORT_SECONDS
  for (const load of shuffle(
    loads.filter(({ name }) => name.includes(': above ')),
    seededRng(seed),
  )) {
    if (chosen.some(({ path }) => path === load.path) || secondsOf(load) > Math.min(leftSeconds, SHORT_SECONDS / 4))
      continue
    chosen.push(load)
    leftSeconds -= secondsOf(load)
  }
  const outage = outages.find(({ name }) => name.startsWith('attached: above'))!
  return { loads: chosen, outages: [{ ...outage, fault: 'SIGKILL' }] }
}

function resolve(limit: Limit): readonly [string, number] {
  return typeof limit === 'string' ? [limit.slice(limit.lastIndexOf('/') + 1), constantAt(limit)] : limit
}

/** The upper side is 5 to 25% above, which also clears a limit that counts headers or bookkeeping differently. */
function sidesOf(value: number, rng: Rng): [string, number][] {
  return Object.entries({ below: value - 1, at: value, above: Math.ceil(value * (1.05 + 0.2 * rng.real())) })
}

/** Divides a total. Above the limit, two items that would each fit are a case of their own. */
function shapesOf(total: number, limit: number, rng: Rng): [string, number[]][] {
  const two = [Math.floor(total / 2), Math.ceil(total / 2)]
  return Object.entries({ one: [total], many: split(total, rng), ...(total > limit && { two }) })
}

/** Cuts a total at 20 to 200 random places. */
function split(total: number, rng: Rng): number[] {
  const cuts = Array.from({ length: 20 + rng.below(180) }, () => rng.below(total)).sort((one, other) => one - other)
  return [...cuts, total].map((cut, at) => cut - (cuts[at - 1] ?? 0))
}

/** Roughly estimates the CPU time of a case. */
function secondsOf({ path, sizes }: Load): number {
  const { seconds = 1, itemSeconds = 0.002 } = DATA_PATHS[path]
  return seconds + itemSeconds * sizes.length + sizes.reduce((sum, size) => sum + size, 0) / 2e7
}
