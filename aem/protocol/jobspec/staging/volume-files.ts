import { parseUnitId, submittedIdOf, type UnitId } from '../../base/index.ts'
import type { ArrayDescription } from '../arrays/index.ts'
import { malformedJob, type FieldPath, type FieldReader } from '../fields/index.ts'
import { isStagingUrl, OTHER_SCHEMES } from './staging-urls.ts'

/** A file or directory tree in a volume, such as `home:/data/words.txt`. */
export interface VolumePath {
  readonly volume: string
  readonly path: string
}

/** The part of a job description that can refer to volumes. */
interface Staging {
  readonly mounts?: readonly VolumePath[] | undefined
  readonly stage: {
    readonly from?: readonly { readonly url: string }[]
    readonly upload?: readonly { readonly url: string }[]
    readonly out: readonly string[]
    readonly to?: string
  }
}

/** The maximum number of volumes that one job may use. */
export const VOLUMES_COUNT_MAX = 16

/** Matches `VOLUME:/path`, using the catalog's rules for volume names. */
const VOLUME_PATH = /^([a-z0-9](?:[a-z0-9-]{0,22}[a-z0-9])?):(\/(?!\/).*)$/s

/** Parses `VOLUME:/path`. Returns undefined for any other text. */
export function volumePathOf(text: string): VolumePath | undefined {
  const [, volume, path] = VOLUME_PATH.exec(text) ?? []
  return volume === undefined ? undefined : { volume, path: path! }
}

/** The placeholders of `stage.to`, and their values for a unit. */
const PLACEHOLDERS: Readonly<Record<string, (unitId: UnitId) => string>> = {
  '{job}': (unitId) => submittedIdOf(unitId),
  '{element}': (unitId) => /_(\d+)/.exec(unitId)?.[1] ?? '0',
  '{unit}': (unitId) => String(parseUnitId(unitId)!.index),
}

/** Parses `stage.to`, the directory that receives a successful unit's `stage.out` files. */
export function readDestination(stage: FieldReader, charsMax: number): string | undefined {
  const to = stage.text('to', charsMax)
  if (to === undefined) return undefined
  const path = isStagingUrl(to) && !/[?#]/.test(to) ? to : volumePathOf(to)?.path
  if (path === undefined || path.split('/').some((part) => part === '..' || part === '.') || /^\/+$/.test(path))
    throw malformedJob(
      ['stage', 'to'],
      `expected a new directory in a volume, such as \`home:/results/{job}\`, or a URL without credentials or a query; ${OTHER_SCHEMES}`,
    )
  checkPlaceholders(to, ['stage', 'to'])
  return to
}

/** Throws if a destination has a placeholder that is neither built in nor one of `parameters`. */
export function checkPlaceholders(text: string, path: FieldPath, parameters: readonly string[] = []): void {
  const known = [...Object.keys(PLACEHOLDERS), ...parameters.map((name) => `{${name}}`)]
  const unknown = text.match(/\{[^{}]*\}/g)?.find((placeholder) => !known.includes(placeholder))
  if (unknown !== undefined) throw malformedJob(path, `unknown placeholder ${unknown}; use ${known.join(', ')}`)
}

/** Checks the number of volumes, and that each unit gets its own output directory. */
export function checkVolumes({
  stage,
  mounts,
  nodes,
  array,
  tasks,
}: Staging & { readonly tasks?: object; readonly nodes: number; readonly array?: ArrayDescription }): void {
  if (volumesOf({ stage, mounts }).length > VOLUMES_COUNT_MAX)
    throw malformedJob(['stage'], `a job can use at most ${VOLUMES_COUNT_MAX} volumes`)
  if (stage.to === undefined) return
  if (stage.out.length === 0)
    throw malformedJob(['stage', 'to'], 'there are no files to copy; list them in `stage.out`')
  const omits = (placeholder: string): boolean => !stage.to!.includes(placeholder)
  if (array && omits('{element}'))
    throw malformedJob(['stage', 'to'], 'each element needs a directory of its own: put `{element}` into the path')
  if (nodes > 1 && !tasks && omits('{unit}'))
    throw malformedJob(['stage', 'to'], 'each unit needs a directory of its own: put `{unit}` into the path')
}

export function destinationOf(to: string, unitId: UnitId): string {
  return Object.entries(PLACEHOLDERS).reduce((path, [placeholder, of]) => path.replaceAll(placeholder, of(unitId)), to)
}

/** Returns the volume paths that a job stages in. */
export function volumeInputsOf({ stage }: Staging): readonly VolumePath[] {
  return (stage.from ?? []).flatMap(({ url }) => volumePathOf(url) ?? [])
}

/** Returns the distinct volumes that a job reads or writes. */
export function volumesOf({
  stage,
  volumes = [],
  mounts = [],
}: Staging & { readonly volumes?: readonly string[] }): readonly string[] {
  const to = stage.to === undefined ? undefined : volumePathOf(stage.to)
  const uploads = (stage.upload ?? []).flatMap(({ url }) => volumePathOf(url) ?? [])
  const named = [...volumeInputsOf({ stage }), ...uploads, ...(to ? [to] : []), ...mounts]
  return [...new Set([...named.map(({ volume }) => volume), ...volumes])]
}

/** Reads `volumes`. Staging a file grants only its path, and only to the nodes. This opens a volume to the job's code. */
export function readOpenVolumes(job: FieldReader): { readonly volumes?: readonly string[] } {
  const names = job.texts('volumes', { countMax: VOLUMES_COUNT_MAX, charsMax: 64 })
  for (const [index, name] of names.entries())
    if (volumePathOf(`${name}:/`)?.volume !== name)
      throw malformedJob(['volumes', index], 'expected only the name of a volume, such as `home`')
  return names.length === 0 ? {} : { volumes: [...new Set(names)] }
}
