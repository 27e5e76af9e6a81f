import { parseBytes, RoostError } from '../../overlay/index.ts'
import { REPAIR_RATE_ATTRIBUTE, REPAIR_RATE_MIN } from '../protocol/index.ts'

type Settings = Readonly<Record<string, unknown>>

/** Returns the attribute that tells other nodes the owner's limit, if there is a valid one. */
export function repairRateAttributes(settings: Settings): Record<string, number> {
  const rate = rateIn(settings)
  return rate ? { [REPAIR_RATE_ATTRIBUTE]: rate } : {}
}

export function requireValidRepairRate(settings: Settings): void {
  if (rateIn(settings) === undefined)
    throw new RoostError('CONFIG_MALFORMED', 'plugins.xfs.repair-rate must be a rate such as 10MiB/s, at least 64KiB/s')
}

/** Returns bytes per second, 0 for no limit, or undefined if the setting is invalid. */
function rateIn({ 'repair-rate': given = 0 }: Settings): number | undefined {
  const rate = parseBytes(typeof given === 'string' ? given.replace(/\/s$/, '') : given)
  return rate === 0 || (rate !== undefined && rate >= REPAIR_RATE_MIN) ? rate : undefined
}
