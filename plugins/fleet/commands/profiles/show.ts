import { stringify } from 'yaml'
import type { CommandContext } from '../../../../overlay/contract/index.ts'
import { nearest, RoostError } from '../../../../overlay/index.ts'
import {
  compileProfiles,
  findPath,
  mergeProfiles,
  pathNotFound,
  pathsIn,
  pathText,
  problemText,
  startsWith,
  type Machine,
  type Profile,
  type RankedSetting,
  type Winner,
} from '../../profile/index.ts'
import { readDirectory } from '../../profile/read/index.ts'
import type { CachedReply } from '../../service/profiles/index.ts'
import { request } from '../requests.ts'
import { listTargets, readMachines, readVersion } from '../sources.ts'

const VALUE_CHARS_MAX = 80
const ID_PART_CHARS_MIN = 6

interface ShowOptions {
  readonly explain?: boolean
  readonly stored?: string
  readonly dir?: string
}

interface Shown {
  readonly node: { readonly id: string; readonly name: string }
  readonly from: 'machine' | 'stored' | 'directory'
  readonly version?: number
  readonly sources: readonly Profile[]
}

export async function show(context: CommandContext, node: string, text = '', options: ShowOptions = {}): Promise<void> {
  const { output } = context
  const { sources, ...shown } = await findSources(context, node, options)
  const { tree, winners } = mergeProfiles(sources)
  if (shown.from === 'machine') output.progress(`${shown.node.name} has version ${shown.version}`)
  const values = new Map(pathsIn(tree))
  // A removed value is not in the tree, but its absence can be explained.
  const paths = [...values.keys(), ...(options.explain ? winners.map(({ path }) => path) : [])]
  const path = findPath(text, paths)
  if (!path) throw pathNotFound(text, paths)
  const value = values.get(path) ?? null
  const explanation = winners.filter((winner) => startsWith(winner.path, path))
  output.document({ ...shown, path, value, ...(options.explain && { explanation }) })
  if (options.explain && explanation.length > 0) output.line(explanation.flatMap(explanationLines).join('\n'))
  else output.line((typeof value === 'string' ? value : stringify(value, { lineWidth: 0 })).replace(/\n$/, ''))
}

async function findSources(context: CommandContext, wanted: string, { stored, dir }: ShowOptions): Promise<Shown> {
  const isPreview = stored !== undefined || dir !== undefined
  // An owner needs neither the admin role nor the network for their own machine.
  const own = await request<CachedReply>(context, 'GET', '/profile')
  if (!isPreview && own.sources && own.version > 0 && [own.node.id, own.node.name].includes(wanted))
    return { node: own.node, from: 'machine', version: own.version, sources: own.sources }

  const { id, name, version, sources, attributes, state, error } = await findMachine(context, wanted)
  const node = { id, name }
  if (!isPreview && version > 0) return { node, from: 'machine', version, sources }
  if (!attributes || (error && !isPreview))
    throw new RoostError('PEER_UNREACHABLE', error ?? `the attributes of ${name} are not known here yet`, {
      ...(attributes && { hint: 'add `--stored latest` to see what it should have' }),
    })
  const select = (profiles: readonly Profile[]): readonly Profile[] => {
    const compiled = compileProfiles(profiles, attributes)
    for (const problem of compiled.problems) context.output.progress(problemText(problem), 'warning')
    return compiled.sources
  }
  if (dir !== undefined) return { node, from: 'directory', sources: select((await readDirectory(dir)).profiles) }
  const found = await readVersion(context, stored ?? 'latest')
  const reason = state === 'enrolled' ? 'has no profile yet' : 'is not enrolled'
  if (!isPreview) context.output.progress(`${name} ${reason}; this is what version ${found.version} would give it`)
  return { node, from: 'stored', version: found.version, sources: select(found.profiles) }
}

async function findMachine(context: CommandContext, wanted: string): Promise<Machine> {
  const targets = await listTargets(context)
  let found = targets.filter(({ name }) => name === wanted)
  if (found.length === 0 && wanted.length >= ID_PART_CHARS_MIN) found = targets.filter(({ id }) => id.includes(wanted))
  if (found.length > 1)
    throw new RoostError('ID_AMBIGUOUS', `"${wanted}" matches ${found.length} machines`, {
      hint: 'use an id from `roost nodes`',
    })
  const [machine] = await readMachines(context, found)
  if (machine) return machine
  const names = targets.map(({ name }) => name)
  const guess = nearest(wanted, names)
  throw new RoostError('NODE_NOT_FOUND', `no machine is named "${wanted}"`, {
    hint: guess ? `did you mean ${guess}?` : 'list the machines with `roost nodes`',
  })
}

function explanationLines(winner: Winner): string[] {
  const origin = ({ layer, priority, file, line }: RankedSetting): string =>
    `${file}:${line} (${layer}${priority === 0 ? '' : `, priority ${priority}`})`
  const valueText = ({ path, value }: RankedSetting): string => {
    const [below, json] = [pathText(path.slice(winner.path.length)), JSON.stringify(value)]
    return (below && `${below}: `) + (json.length > VALUE_CHARS_MAX ? `${json.slice(0, VALUE_CHARS_MAX)}...` : json)
  }
  return [
    `${pathText(winner.path)}: ${valueText(winner)}`,
    `  ${winner.value === null ? 'removed' : 'set'} by ${origin(winner)}`,
    ...winner.overrides.map((other) => `  overrides ${valueText(other)} from ${origin(other)}`),
  ]
}
