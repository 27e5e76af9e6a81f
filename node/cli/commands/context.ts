import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import {
  changeContexts,
  gridIn,
  readContexts,
  requireContext,
  requireFreeName,
  selectContext,
} from '../../config/index.ts'
import { chosenDaemonIn, CLIENT_MARKER, hasGrid } from '../../data/index.ts'
import type { Session } from '../session.ts'
import { ownDaemonStatus } from './own-daemon.ts'

/** The variables that take precedence over the current context. */
const OVERRIDES = ['ROOST_DATA', 'ROOST_CONTEXT', 'ROOST_DEV_DIR']

export async function list(session: Session): Promise<void> {
  const { host, output, signal } = session
  const stored = readContexts(host.env)
  const contexts = await Promise.all(
    stored.contexts.map(async ({ name }) => {
      const { dataDir } = await session.inContext(name).settings()
      return {
        name,
        isCurrent: name === stored.current,
        grid: gridIn(dataDir),
        isClient: existsSync(join(dataDir, CLIENT_MARKER)),
        via: chosenDaemonIn(dataDir)?.account,
        isRunning: (await ownDaemonStatus(dataDir, signal)) !== undefined,
        dataDir,
      }
    }),
  )
  output.document({ contexts })
  const rows = contexts.map(({ name, isCurrent, grid, isClient, via, isRunning, dataDir }) => ({
    current: isCurrent ? '*' : '',
    name,
    grid: grid?.name ?? '-',
    mode: via ? 'guest' : grid ? (isClient ? 'client' : 'node') : '-',
    daemon: via ? `${via}'s` : isRunning ? 'running' : 'stopped',
    data: dataDir,
  }))
  output.table(rows, ['current', 'name', 'grid', 'mode', 'daemon', 'data'])
  warnIfOverridden(session)
}

export async function current({ globals, host, output }: Session): Promise<void> {
  const context = selectContext(globals, host.env)
  if (!context)
    throw new RoostError('CONTEXT_NOT_FOUND', 'the selected data directory is not a context', {
      hint: 'leave out --data, and unset ROOST_DATA and ROOST_DEV_DIR',
    })
  output.document({ name: context.name })
  output.line(context.name)
}

export async function use(session: Session, [given = '']: readonly string[]): Promise<void> {
  const { name } = requireContext(given, session.host.env)
  await changeContexts(session.host.env, () => ({ current: name }))
  session.output.document({ name })
  session.output.line(`switched to context ${name}`)
  warnIfOverridden(session)
}

export async function rename({ host, output }: Session, [given = '', name = '']: readonly string[]): Promise<void> {
  const { name: oldName } = requireContext(given, host.env)
  await changeContexts(host.env, (stored) => {
    requireFreeName(name, stored)
    return {
      current: stored.current === oldName ? name : stored.current,
      contexts: stored.contexts.map((context) => (context.name === oldName ? { ...context, name } : context)),
    }
  })
  output.document({ name, oldName })
  output.line(`renamed context ${oldName} to ${name}`)
}

/** `roost context rm`: keeps the data directory, which may hold the last copy of a file or of a grid's keys. */
export async function remove(session: Session, [given = '']: readonly string[]): Promise<void> {
  const { host, output } = session
  const { name, id } = requireContext(given, host.env)
  const { dataDir } = await session.inContext(name).settings()
  if (id === undefined)
    throw new RoostError('CONFLICT', `${name} is the first context, which cannot be removed`, {
      hint: `to leave its grid, run \`roost --context ${name} leave\``,
    })
  if (hasGrid(dataDir) || chosenDaemonIn(dataDir))
    throw new RoostError('CONFLICT', `context ${name} is still in a grid`, {
      hint: `run \`roost --context ${name} leave\` first`,
    })
  await changeContexts(host.env, (stored) => {
    const contexts = stored.contexts.filter((context) => context.name !== name)
    return { contexts, ...(stored.current === name && contexts[0] && { current: contexts[0].name }) }
  })
  const now = readContexts(host.env).current
  output.document({ name, dataDir, current: now })
  output.line(`removed context ${name}; the current context is ${now}`)
  output.progress(`its data is still in ${dataDir}, which you can delete`)
}

function warnIfOverridden({ host, output }: Session): void {
  const variable = OVERRIDES.find((name) => host.env[name])
  if (variable) output.progress(`${variable} is set, and overrides the current context in this shell`, 'warning')
}
