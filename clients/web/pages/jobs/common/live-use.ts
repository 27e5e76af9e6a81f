import type { TopNode } from '../../../../../aem/service/http/index.ts'
import { sum, type RunningUnit } from '../../machines/usage.ts'

/** One resource of a job's running units. `used` is undefined until one of them has been measured. */
export interface Share {
  readonly reserved: number
  readonly used: number | undefined
}

export type LiveUse = Readonly<Record<'cores' | 'memory' | 'gpus', Share>>

/** Adds up the running units by `keyOf` their job's id. A shared GPU counts once, with the whole device's load. */
export function liveUseByJob(samples: readonly TopNode[], keyOf: (jobId: string) => string): Map<string, LiveUse> {
  const running = samples.flatMap(({ units, gpus = [] }) =>
    units.map((unit) => ({ ...unit, devices: gpus.filter(({ id }) => unit.gpus?.some((own) => own.id === id)) })),
  )
  return new Map(
    Array.from(
      Map.groupBy(running, ({ jobId }) => keyOf(jobId)),
      ([key, units]) => [key, totalOf(units)],
    ),
  )
}

function totalOf(units: readonly (RunningUnit & { devices: NonNullable<TopNode['gpus']> })[]): LiveUse {
  const devices = [...new Set(units.flatMap((unit) => unit.devices))]
  const shareOf = (field: 'cores' | 'memoryBytes'): Share => ({
    reserved: sum(units, (unit) => unit[field]),
    used: units.some(({ reading }) => reading) ? sum(units, ({ reading }) => reading?.[field]) : undefined,
  })
  const loads = devices.flatMap(({ utilizationPercent }) => utilizationPercent ?? [])
  return {
    cores: shareOf('cores'),
    memory: shareOf('memoryBytes'),
    gpus: { reserved: devices.length, used: loads.length > 0 ? sum(loads, (percent) => percent / 100) : undefined },
  }
}
