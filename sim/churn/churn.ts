import { parseUnitDurationMs } from '../../lib/terminal/index.ts'
import { nearest, RoostError } from '../../overlay/error/index.ts'
import { splitParameters } from '../modules.ts'
import { readInput } from '../population/index.ts'
import { parseShare } from '../share.ts'
import { type Distribution, meanOf } from './distribution.ts'
import { knownSystem, readSystem, scaled, SYSTEM_NAMES, type SystemChurn } from './systems.ts'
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
 * `fits.json#Skype06`, `fits.json#Skype06:gamma`), Pareto sessions (`pareto:up=1h`) or a trace (`sessions.csv`,
 * `sessions.csv@12h`). Throws `USAGE` for anything else, with file and line if a file is invalid.
 */
export function readChurn(text: string, warn?: (text: string) => void): Churn {
  if (!Number.isNaN(parseShare(text.trim()))) return { kind: 'share', share: readShare(text) }
  const system = knownSystem(text)
  if (system !== undefined) return { kind: 'system', ...system }
  const fits = /^(?<file>.*\.json)(#(?<system>[^:]*)(:(?<fit>.*))?)?$/i.exec(text)
  if (fits !== null) {
    const { file, system: name, fit } = fits.groups!
    return { kind: 'system', ...readSystem(readInput('--churn', file!), file!, name, fit) }
  }
  const file = churnFileOf(text)
  if (file !== undefined) {
    const offsetMs = text === file ? 0 : readDurationMs(text.slice(file.length + 1))
    return { kind: 'trace', nodes: readTrace(readInput('--churn', file), file, offsetMs, warn) }
  }
  if (/^pareto(:|$)/i.test(text)) return readPareto(text)
  const guess = nearest(text, [...SYSTEM_NAMES, 'pareto'])
  throw new RoostError(
    'USAGE',
    `--churn: "${text}" is not a share, a known system, pareto, or a .csv, .tsv, .tab, .txt, .avt or .json file`,
    {
      hint: guess === undefined ? `known systems: ${SYSTEM_NAMES.join(', ')}` : `did you mean ${guess}?`,
    },
  )
}

/** Returns the file that a value of `--churn` names, if any. */
export function churnFileOf(text: string): string | undefined {
  return /^.*\.(json(?=#|$)|(csv|tsv|tab|txt|avt)(?=@|$))/i.exec(text)?.[0]
}

/** Divides all uptimes and downtimes by `speedup`. Throws `USAGE` if the model has no sessions. */
export function compressChurn(churn: Churn | undefined, speedup: number): Churn {
  if (churn === undefined || churn.kind === 'share')
    throw new RoostError('USAGE', '--speedup needs a --churn that has sessions', {
      hint: 'for example, add --churn skype06',
    })
  if (churn.kind === 'system')
    return checked({ ...churn, up: scaled(churn.up, 1 / speedup), down: scaled(churn.down, 1 / speedup) })
  const nodes = churn.nodes.map((sessions) =>
    sessions.map(({ startMs, endMs }) => ({ startMs: startMs / speedup, endMs: endMs / speedup })),
  )
  return { kind: 'trace', nodes }
}

/** With a shorter mean uptime, nodes cannot even join, and a run consists of restarts. */
const UPTIME_MS_MIN = 1_000

function checked(churn: Churn & { readonly kind: 'system' }): Churn {
  if (meanOf(churn.up) >= UPTIME_MS_MIN) return churn
  throw new RoostError('USAGE', '--churn: the mean uptime would be under 1 s', {
    hint: 'use longer sessions or a lower --speedup',
  })
}

function readPareto(text: string): Churn {
  const { name, assignments } = splitParameters(text)
  const { shape: shapeText = '2', up = '1h', down = up, ...others } = Object.fromEntries(assignments)
  const hint = 'write pareto:shape=2:up=1h:down=30m, where up and down are the mean durations'
  const unknown = name.split(':')[1] ?? Object.keys(others)[0]
  if (unknown !== undefined) throw new RoostError('USAGE', `--churn: pareto has no parameter "${unknown}"`, { hint })
  const shape = Number(shapeText)
  if (!(shape > 1 && Number.isFinite(shape)))
    throw new RoostError(
      'USAGE',
      `--churn: the shape "${shapeText}" is not a number above 1, which a finite mean needs`,
      { hint },
    )
  const withMean = (mean: string): Distribution => ({
    kind: 'pareto',
    shape,
    scale: (readDurationMs(mean) * (shape - 1)) / shape,
  })
  return checked({ kind: 'system', system: 'pareto', up: withMean(up), down: withMean(down) })
}

function readDurationMs(text: string): number {
  const durationMs = parseUnitDurationMs(text)
  if (durationMs !== undefined) return durationMs
  throw new RoostError('USAGE', `--churn: "${text}" is not a duration`, {
    hint: 'write it with a unit, as in 90s, 12h or 2d',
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
