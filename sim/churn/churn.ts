import { nearest, RoostError } from '../../overlay/error/index.ts'
import { readInput } from '../population/index.ts'
import { parseShare } from '../share.ts'
import { knownSystem, readSystem, SYSTEM_NAMES, type SystemChurn } from './systems.ts'
import { readTrace, type Session } from './trace.ts'

/** A model of how nodes join and leave. */
export type Churn =
  /** In each cycle this share of the nodes crashes, and the same number of new nodes joins. */
  | { readonly kind: 'share'; readonly share: number }
  /** Each node alternates between up and down, for random durations. */
  | ({ readonly kind: 'system' } & SystemChurn)
  /** Each node replays recorded sessions. */
  | { readonly kind: 'trace'; readonly nodes: readonly (readonly Session[])[] }

/** The largest share of nodes replaced per cycle. Use `--kill` for mass failures. */
const CHURN_SHARE_MAX = 0.2

/**
 * Parses `--churn`: a share (`1%`), a measured system (`skype06`), a file of fitted distributions (`fits.json`,
 * `fits.json#Skype06`, `fits.json#Skype06:gamma`) or a trace (`sessions.csv`). Throws `USAGE` for anything else, with
 * file and line if a file is invalid.
 */
export function readChurn(text: string): Churn {
  if (!Number.isNaN(parseShare(text.trim()))) return { kind: 'share', share: readShare(text) }
  const system = knownSystem(text)
  if (system !== undefined) return { kind: 'system', ...system }
  const fits = /^(?<file>.*\.json)(#(?<system>[^:]*)(:(?<fit>.*))?)?$/i.exec(text)
  if (fits !== null) {
    const { file, system: name, fit } = fits.groups!
    return { kind: 'system', ...readSystem(readInput('--churn', file!), file!, name, fit) }
  }
  if (/\.csv$/i.test(text)) return { kind: 'trace', nodes: readTrace(readInput('--churn', text), text) }
  const guess = nearest(text, SYSTEM_NAMES)
  throw new RoostError('USAGE', `--churn: "${text}" is not a share, a known system, or a .csv or .json file`, {
    hint: guess === undefined ? `known systems: ${SYSTEM_NAMES.join(', ')}` : `did you mean ${guess}?`,
  })
}

function readShare(text: string): number {
  const share = parseShare(text.trim())
  if (share >= 0 && share <= CHURN_SHARE_MAX) return share
  throw new RoostError(
    'USAGE',
    `--churn: ${text} is not a share of the nodes from 0 to ${CHURN_SHARE_MAX} (${100 * CHURN_SHARE_MAX}%)`,
  )
}
