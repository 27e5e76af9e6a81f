import { execFile } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { promisify } from 'node:util'
import { residentMib } from '../../bench/support/process.ts'
import type { Violation } from './checks.ts'
import { processesOn } from './grid.ts'
import type { Member } from './member.ts'

export type Footprint = Readonly<Record<keyof typeof SLACK, number>>

/** How far each figure may rise from the middle third of a run to the last, beyond `GROWTH_MAX`. */
const SLACK = { memoryMib: 10, descriptors: 10, processes: 5, diskMib: 20 } as const
const GROWTH_MAX = 1.15

/** Measures a running daemon, its machine's processes and its data directory. */
export async function measureFootprint({ pid, host, machine }: Member): Promise<Footprint> {
  // `du` fails if a file goes away meanwhile, but still prints the sum.
  const { stdout } = await promisify(execFile)('du', ['-smx', machine.dataDir]).catch((thrown) => thrown)
  return {
    memoryMib: Math.round(residentMib(pid)),
    descriptors: readdirSync(`/proc/${pid}/fd`).length,
    processes: processesOn(host).size,
    diskMib: Number.parseInt(stdout),
  }
}

/** Checks that the median of each figure has levelled off. */
export function checkFootprints(samples: readonly Footprint[]): Violation[] {
  const count = Math.floor(samples.length / 3)
  const thirds = [samples.slice(-2 * count, -count), samples.slice(-count)]
  return (Object.keys(SLACK) as (keyof Footprint)[]).flatMap((figure) => {
    const [middle, last] = thirds.map((third) => third.map((one) => one[figure]).sort((a, b) => a - b)[count >> 1]!)
    const isLevel = last! <= GROWTH_MAX * middle! + SLACK[figure]
    return isLevel ? [] : [{ kind: 'growth', text: `${figure} rose from ${middle} to ${last}` }]
  })
}
