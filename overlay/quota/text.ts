import { utcMinuteText } from '../classad/index.ts'
import type { QuotaResource } from '../vo/index.ts'
import { QUOTA_SCALES, type QuotaShortage } from './messages.ts'

const NOUNS = { cores: 'core', gpus: 'GPU', coreHours: 'core-hour' } as const
const BYTE_UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'] as const

/** Formats cores, GPUs or core-hours as a number, and bytes as a size. */
export function quotaAmountText(resource: QuotaResource, amount: number): string {
  const round = (value: number): number => Number(value < 1 ? value.toPrecision(2) : value.toFixed(2))
  if (resource !== 'storageBytes') return String(round(Number(amount.toFixed(4))))
  const power = Math.max(
    0,
    BYTE_UNITS.findLastIndex((_, index) => amount >= 1024 ** index),
  )
  return `${round(amount / 1024 ** power)} ${BYTE_UNITS[power]}`
}

/** Describes a shortage, such as `the quota of bob is 4 cores: 3 in use, 2 requested`. */
export function shortageText({ resource, limit, used, wanted, atMs }: QuotaShortage, owner: string): string {
  const text = (amount: number): string => quotaAmountText(resource, amount / QUOTA_SCALES[resource])
  const noun = resource === 'storageBytes' ? 'of storage' : NOUNS[resource] + (text(limit) === '1' ? '' : 's')
  const quota = `the quota of ${owner} is ${text(limit)} ${noun}`
  const time = atMs === undefined ? undefined : utcMinuteText(atMs)
  const use = resource === 'coreHours' ? 'used or prepaid' : time ? `reserved or in use at ${time}` : 'in use'
  const figures = [used > 0 && `${text(used)} ${use}`, wanted > 0 && `${text(wanted)} requested`].filter(Boolean)
  const period = resource === 'coreHours' && time ? ` until ${time}` : ''
  return `${quota}${period}${figures.length > 0 ? ': ' : ''}${figures.join(', ')}`
}
