import { shape } from '../../overlay/env/index.ts'
import { RoostError } from '../../overlay/error/index.ts'
import { callable, checkDefinition, checkFields, describeThrown, refuseUnknown } from '../modules.ts'
import type { Scenario, Sections } from './scenario.ts'

const TEXT_CHARS_MAX = 4_096
const text = shape.text(TEXT_CHARS_MAX)
const count = shape.integer(1)

const REPORT_FIELDS = {
  labels: shape.optional(shape.table(label, { countMax: 1_000, keyCharsMax: TEXT_CHARS_MAX })),
  headlines: shape.optional(shape.list(text, 64)),
  findings: shape.optional(callable),
}

function label(value: unknown, path: string): void {
  if (shape.list(text, 2)(value, path).length < 2)
    throw shape.malformed(path, "words and a unit, such as ['Lookup time', 'ms']")
}

const SCENARIO_FIELDS = {
  play: callable,
  name: text,
  summary: text,
  nodes: shape.record({ min: count, max: count, default: count }),
  settings: shape.table(text, { countMax: 64, keyCharsMax: TEXT_CHARS_MAX }),
  roostParameters: shape.optional(shape.list(text, 64)),
  report: shape.optional(shape.record({})),
  assumptions: shape.optional(shape.list(text, 64)),
}

/** The fields of `--json` output that a section of the same name would hide. */
const RUN_FIELDS = [
  'scenario',
  'seed',
  'nodes',
  'cycles',
  'settings',
  'replay',
  'wallMs',
  'cpuMs',
  'peakRssBytes',
  'virtualMs',
  'events',
  'traceHash',
]

/** Validates a user's scenario, and returns a copy that also validates its results. Throws `USAGE`. */
export function checkedScenario(scenario: Scenario, settingNames: readonly string[]): Scenario {
  checkDefinition('scenario', scenario, SCENARIO_FIELDS)
  checkDefinition('scenario.report', scenario.report ?? {}, REPORT_FIELDS)
  refuseUnknown('scenario.settings', scenario.settings, settingNames)
  return { ...scenario, play: async (context) => checkSections(await scenario.play(context)) }
}

function checkSections(sections: Sections): Sections {
  checkFields('play()', sections, {})
  for (const [name, section] of Object.entries(sections)) {
    if (RUN_FIELDS.includes(name))
      throw new RoostError('USAGE', `play(): the section name "${name}" is reserved`, { hint: 'rename the section' })
    if (!isGroupOf(section, (value) => isFigure(value) || isGroupOf(value, isFigure)))
      throw new RoostError('USAGE', `play().${name}: expected an object of numbers, texts or lists of numbers`, {
        hint: 'group the results in sections: return { rumour: { reachedCount: 12 } }',
      })
  }
  return sections
}

function isGroupOf(value: unknown, isItem: (item: unknown) => boolean): boolean {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && Object.values(value).every(isItem)
}

function isFigure(value: unknown): boolean {
  return typeof value === 'string' || [value].flat().every((item) => item === null || typeof item === 'number')
}

/** Reports an exception in a user's protocol or scenario with its place, and not as a bug in roost. */
export function userFailure(thrown: unknown, replay: string): RoostError {
  const isKnown = thrown instanceof RoostError && thrown.code !== 'INTERNAL'
  if (isKnown && (thrown.code !== 'SIMULATION_VIOLATION' || thrown.cause === undefined)) return thrown
  return new RoostError('SIMULATION_VIOLATION', describeThrown(thrown), {
    cause: thrown,
    hint: `replay: ${replay}`,
    ...(isKnown && thrown.data && { data: thrown.data }),
  })
}
