import type { CommandContext } from '../../../../overlay/contract/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import { timeText, ask, oneLine } from '../../../../lib/terminal/index.ts'
import { KINDS, type Kind } from '../../agent/index.ts'
import type { EnrollmentPreview, FleetStatus } from '../../service/agent/index.ts'
import { request } from '../requests.ts'
import { readMachines } from '../sources.ts'
import { selectTargets } from './fan-out.ts'

const MEANINGS: Readonly<Record<Kind, string>> = {
  packages: 'install and remove software',
  files: 'write and delete files',
  services: 'start and stop services',
  settings: 'change the roost settings that you have not set yourself',
  labels: 'set labels',
  sensors: 'run measuring commands',
  upgrade: 'replace roost itself',
  exec: 'run any command',
  reboot: 'reboot it when it is drained and idle',
}

/** Every other kind gives an admin some way to run a command. */
const NARROW_KINDS: readonly Kind[] = ['settings', 'labels', 'reboot']

export async function enroll(
  context: CommandContext,
  { allow, yes }: { allow?: string[]; yes?: boolean },
): Promise<void> {
  const { output, signal } = context
  if (allow?.length === 0) throw new RoostError('USAGE', '--allow needs at least one name')
  const preview = await request<EnrollmentPreview>(context, 'POST', '/enrollment/previews', { allow })
  for (const line of termsOf(preview)) output.progress(line)
  if (!yes) {
    if (output.json || !process.stdin.isTTY || !process.stderr.isTTY)
      throw new RoostError('USAGE', 'enrolling needs your confirmation', { hint: 'add --yes if you agree' })
    if (!/^y(es)?$/i.test(await ask('Enroll this machine? [y/N] ', signal).catch(() => '')))
      throw new RoostError('CANCELLED', 'nothing was changed')
  }
  output.document(await request<FleetStatus>(context, 'PUT', '/enrollment', { limit: preview.limit }))
  output.line('enrolled; `roost fleet leave` ends this at any time')
}

export async function leave(context: CommandContext): Promise<void> {
  context.output.document(await request<FleetStatus>(context, 'DELETE', '/enrollment'))
  context.output.line('this machine is no longer managed; its packages, files and services stay as they are')
}

export async function showStatus(
  context: CommandContext,
  { where, all }: { where?: string; all?: boolean },
): Promise<void> {
  if (all || where !== undefined) return listMachines(context, where)
  const { output } = context
  const status = await request<FleetStatus>(context, 'GET', '/enrollment')
  output.document(status)
  output.progress('showing this machine; admins can add --all')
  if (!status.enrollment) return output.line('not enrolled; `roost fleet enroll` lets admins manage this machine')
  const { atMs, limit } = status.enrollment
  const row = (label: string, text: string): void => output.line(label.padEnd(10) + oneLine(text))
  row('enrolled', `since ${timeText(atMs)}, as the Unix user ${status.user}`)
  if (limit?.kinds.length !== 0) row('allows', limit?.kinds.join(', ') ?? 'everything')
  for (const [name, command] of Object.entries(limit?.actions ?? {})) row('allows', `${name}: ${command}`)
  row('profile', status.version === undefined ? 'none yet' : `version ${status.version}`)
  for (const reason of status.drains) row('drained', reason)
  for (const { handle, name, state, reason } of status.actions) row('action', `${handle} (${name}): ${reason ?? state}`)
}

async function listMachines(context: CommandContext, where: string | undefined): Promise<void> {
  const machines = await readMachines(context, await selectTargets(context, where))
  context.output.document({
    nodes: machines.map(({ id, name, state, version, error }) => ({ id, name, state, version, error })),
  })
  const rows = machines.map(({ name, state, version, error, attributes }) => ({
    node: name,
    state,
    profile: version > 0 ? `version ${version}` : '',
    note: error ?? String(attributes?.['Maintenance'] ?? ''),
  }))
  context.output.table(rows, ['node', 'state', 'profile', 'note'])
}

function termsOf({ user, admins, limit }: EnrollmentPreview): string[] {
  const kinds = limit?.kinds ?? KINDS
  const broad = kinds.filter((kind) => !NARROW_KINDS.includes(kind))
  const extent = user === 'root' ? 'as root' : `as ${user}, who has your keys and may have sudo`
  return [
    `The grid's admins (now ${oneLine(admins.join(', '))}) will be able to drain this machine and, as the Unix user ${user}:`,
    ...kinds.map((kind) => `  ${kind.padEnd(8)}  ${MEANINGS[kind]}`),
    ...Object.entries(limit?.actions ?? {}).map(([name, command]) => `  ${name.padEnd(8)}  run: ${oneLine(command)}`),
    ...(broad.length > 0 ? [`Allowing ${limit ? broad.join(' or ') : 'this'} amounts to a shell ${extent}.`] : []),
    ...(limit ? [] : ['To allow less, use --allow.']),
  ]
}
