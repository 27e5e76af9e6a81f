import { parseUnitId, submittedIdOf, type UnitId } from '../base/index.ts'
import type { ArrayDescription } from './array-indexes.ts'
import { malformedJob, type FieldReader } from './field-reader.ts'

/** A file of a volume, or a directory with all that is below it: `home:/data/words.txt`. */
export interface VolumePath {
  readonly volume: string
  readonly path: string
}

/** The part of a job description that can refer to volumes. */
interface Staging {
  readonly stage: {
    readonly from?: readonly { readonly url: string }[]
    readonly out: readonly string[]
    readonly to?: string
  }
}

/** Volumes of one job. */
export const VOLUMES_COUNT_MAX = 16

/** As catalogs name volumes. */
const VOLUME_PATH = /^([a-z0-9](?:[a-z0-9-]{0,22}[a-z0-9])?):(\/(?!\/).*)$/s

/** Undefined of what lies elsewhere. */
export function volumePathOf(text: string): VolumePath | undefined {
  const [, volume, path] = VOLUME_PATH.exec(text) ?? []
  return volume === undefined ? undefined : { volume, path: path! }
}

/** What stands for itself in `stage.to`, and what it is of a unit. */
const PLACES: Readonly<Record<string, (unitId: UnitId) => string>> = {
  '{job}': (unitId) => submittedIdOf(unitId),
  '{element}': (unitId) => /_(\d+)/.exec(unitId)?.[1] ?? '0',
  '{unit}': (unitId) => String(parseUnitId(unitId)!.index),
}

/** `stage.to`: the directory of a volume in which what `stage.out` names appears when a unit has done well. */
export function readDestination(stage: FieldReader, charsMax: number): string | undefined {
  const to = stage.text('to', charsMax)
  if (to === undefined) return undefined
  const { path } = volumePathOf(to) ?? {}
  if (path === undefined || path.split('/').some((part) => part === '..' || part === '.') || /^\/+$/.test(path))
    throw malformedJob(['stage', 'to'], 'expected a directory in a volume, such as `home:/results/{job}`')
  const unknown = to.match(/\{[^{}]*\}/g)?.find((place) => !Object.hasOwn(PLACES, place))
  if (unknown !== undefined)
    throw malformedJob(['stage', 'to'], `unknown placeholder ${unknown}; use ${Object.keys(PLACES).join(', ')}`)
  return to
}

/** What a job says of volumes must fit the rest of it: each unit needs a directory of its own for what it leaves. */
export function checkVolumes({
  stage,
  nodes,
  array,
}: Staging & { readonly nodes: number; readonly array?: ArrayDescription }): void {
  if (volumesOf({ stage }).length > VOLUMES_COUNT_MAX)
    throw malformedJob(['stage'], `a job can use at most ${VOLUMES_COUNT_MAX} volumes`)
  if (stage.to === undefined) return
  if (stage.out.length === 0)
    throw malformedJob(['stage', 'to'], 'there are no files to copy; list them in `stage.out`')
  const lacks = (place: string): boolean => !stage.to!.includes(place)
  if (array && lacks('{element}'))
    throw malformedJob(['stage', 'to'], 'each element needs a directory of its own: put `{element}` into the path')
  if (nodes > 1 && lacks('{unit}'))
    throw malformedJob(['stage', 'to'], 'each unit needs a directory of its own: put `{unit}` into the path')
}

export function destinationOf(to: string, unitId: UnitId): string {
  return Object.entries(PLACES).reduce((path, [place, of]) => path.replaceAll(place, of(unitId)), to)
}

/** What of volumes a job begins with. */
export function volumeInputsOf({ stage }: Staging): readonly VolumePath[] {
  return (stage.from ?? []).flatMap(({ url }) => volumePathOf(url) ?? [])
}

/** Volumes that a job reads or writes, each once. */
export function volumesOf({ stage }: Staging): readonly string[] {
  const to = stage.to === undefined ? undefined : volumePathOf(stage.to)
  const named = [...volumeInputsOf({ stage }), ...(to ? [to] : [])]
  return [...new Set(named.map(({ volume }) => volume))]
}
