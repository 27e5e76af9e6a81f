import { isDeepStrictEqual } from 'node:util'
import {
  parseUserExpression,
  suggestExpression,
  unknownNames,
  unknownNameText,
  type Attributes,
  type PeerId,
} from '../../../overlay/index.ts'
import { compileProfiles, namesIn, type Compiled } from './compile.ts'
import { mergeProfiles, type Winner } from './merge.ts'
import { pathText } from './paths.ts'
import { problemText } from './problems.ts'
import type { Json, Path, Problem, Profile } from './types.ts'

const NAMES_COUNT_MAX = 8

/** A machine and the profile that it has now. */
export interface Machine {
  readonly id: PeerId
  readonly name: string
  readonly state: 'enrolled' | 'not-enrolled' | 'unreachable'
  /** Why it is unreachable. */
  readonly error?: string
  /** Unknown if it has been down since this daemon started. */
  readonly attributes: Attributes | undefined
  /** 0 if it has no profile, or did not answer. */
  readonly version: number
  readonly sources: readonly Profile[]
}

export interface Change {
  readonly path: Path
  readonly before?: Json | undefined
  readonly after?: Json | undefined
}

export interface PlannedMachine extends Pick<Machine, 'id' | 'name' | 'state' | 'version'> {
  readonly changes: readonly Change[]
}

export interface Plan {
  readonly nodes: readonly PlannedMachine[]
  readonly problems: readonly Problem[]
  readonly warnings: readonly Problem[]
}

type Result = Omit<Compiled, 'profile'> & { readonly machine: Machine }

/** Works out what a set of profiles would change on each machine. */
export function planProfiles(profiles: readonly Profile[], machines: readonly Machine[]): Plan {
  const results = machines.map((machine): Result => ({
    machine,
    ...(machine.attributes ? compileProfiles(profiles, machine.attributes) : { sources: [], problems: [] }),
  }))
  // Once the fleet has machines, those outside it cannot block a change.
  const fleet = results.filter(({ machine }) => machine.state !== 'not-enrolled' && machine.attributes)
  const used = new Set(results.flatMap(({ sources }) => sources))
  const attributes = machines.map((machine) => machine.attributes).filter((one) => one !== undefined)
  const unused = profiles.filter((profile) => !used.has(profile))
  return {
    nodes: results.map(({ machine: { id, name, state, version, sources: before }, sources }) => {
      return { id, name, state, version, changes: state === 'enrolled' ? diff(before, sources) : [] }
    }),
    problems: groupProblems(fleet.length > 0 ? fleet : results),
    warnings: [
      ...groupProblems(results),
      ...ruleWarnings(profiles, attributes),
      ...profiles
        .filter((profile) => used.has(profile))
        .flatMap(({ file, line, where }) =>
          unknownNames(parseUserExpression(where), attributes).map((unknown) => ({
            file,
            line,
            message: unknownNameText(unknown),
          })),
        ),
      ...unused.map(({ file, line, where }) => {
        const guess = suggestExpression(where, attributes)
        return { file, line, message: `\`${where}\` selects no machine${guess ? `; did you mean \`${guess}\`?` : ''}` }
      }),
    ],
  }
}

export function namesText(machines: readonly { readonly name: string }[]): string {
  const names = machines.slice(0, NAMES_COUNT_MAX).map(({ name }) => name)
  return names.join(', ') + (machines.length > names.length ? ` and ${machines.length - names.length} more` : '')
}

/** Reports each problem once, with the machines that have it. */
function groupProblems(results: readonly Result[]): Problem[] {
  const all = results.flatMap(({ machine, problems }) => problems.map((one) => ({ ...one, name: machine.name })))
  return [...Map.groupBy(all, problemText).values()].flatMap((group) =>
    group
      .slice(0, 1)
      .map(({ file, line, message }) => ({ file, line, message: `${message} (on ${namesText(group)})` })),
  )
}

function diff(old: readonly Profile[], next: readonly Profile[]): Change[] {
  const [before, after] = [valuesOf(old), valuesOf(next)]
  return [...new Map([...before, ...after])]
    .sort(([one], [other]) => (one < other ? -1 : 1))
    .map(([key, { path }]) => ({ path, before: before.get(key)?.value, after: after.get(key)?.value }))
    .filter((change) => !isDeepStrictEqual(change.before, change.after))
}

function valuesOf(sources: readonly Profile[]): Map<string, Winner> {
  const winners = mergeProfiles(sources).winners.filter(({ value }) => value !== null)
  return new Map(winners.map((winner) => [pathText(winner.path), winner]))
}

/** Finds likely typos in the conditions of repair rules. They are not errors, because a sensor can report any name. */
function ruleWarnings(profiles: readonly Profile[], machines: readonly Attributes[]): Problem[] {
  const declared = ['labels', 'sensors'].flatMap((section) => [...namesIn(profiles, section).keys()])
  const names = ['State', ...declared]
  return profiles.flatMap(({ file, settings }) =>
    settings.flatMap(({ path, value, line }) => {
      if (path[0] !== 'rules' || (path[2] !== 'when' && path[2] !== 'clear') || typeof value !== 'string') return []
      return unknownNames(parseUserExpression(value), machines, { names }).map(({ name, guess }) => {
        const advice = guess ? `; did you mean \`${guess}\`?` : ''
        return { file, line, message: `${pathText(path)}: no attribute, label or sensor is named \`${name}\`${advice}` }
      })
    }),
  )
}
