import { shape, type Shape, type ShapeOf } from '../env/index.ts'

/** The calendar periods, in UTC, over which core-hours are counted. A week starts on Monday. */
export const QUOTA_PERIODS = ['day', 'week', 'month', 'quarter', 'year'] as const
export type QuotaPeriod = (typeof QUOTA_PERIODS)[number]

export const QUOTA_RESOURCES = ['cores', 'gpus', 'coreHours', 'storageBytes'] as const
export type QuotaResource = (typeof QUOTA_RESOURCES)[number]

/** The largest limits. They keep the ledger's sums exact. */
export const QUOTA_LIMITS_MAX = { cores: 1e9, gpus: 1e9, coreHours: 1e9, storageBytes: 2 ** 52 } as const

function limit(resource: QuotaResource): Shape<number | 'unlimited' | undefined> {
  const max = QUOTA_LIMITS_MAX[resource]
  return shape.optional((value, path) => {
    if (value === 'unlimited' || (typeof value === 'number' && value >= 0 && value <= max)) return value
    throw shape.malformed(path, `a number from 0 to ${max}, or "unlimited"`)
  })
}

/** Limits as an admin states them. For a member, an absent limit is the default one, and `unlimited` overrides that. */
export const quotaLimitsShape = shape.record({
  cores: limit('cores'),
  gpus: limit('gpus'),
  coreHours: limit('coreHours'),
  period: shape.optional(shape.oneOf(...QUOTA_PERIODS)),
  storageBytes: limit('storageBytes'),
})
export type QuotaLimits = ShapeOf<typeof quotaLimitsShape>
