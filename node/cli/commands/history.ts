import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { AUDIT_COUNT_MAX, auditActionText, EXIT, RoostError } from '../../../overlay/index.ts'
import { confirmCommand, oneLine, timeText } from '../../../lib/terminal/index.ts'
import type { AuditReport } from '../../api/index.ts'
import type { Flags } from '../action.ts'
import { isPublic, readInvocations } from '../invocation.ts'
import type { Session } from '../session.ts'
import { commandText, printRows, queryOf, readAudit } from './audit.ts'

type AuditRecord = AuditReport['records'][number]

/** One command, described by the first of its records. */
interface PastAction extends AuditRecord {
  /** Where it was typed. Set only if `args` comes from the user's own files, and so can be trusted. */
  readonly directory?: string
  /** The objects of all its records with the same action. */
  readonly objects: readonly string[]
}

/** `roost history`: lists the user's commands, oldest first. */
export async function history(session: Session, words: readonly string[], flags: Flags): Promise<void> {
  const { text, count, ...query } = queryOf(words, flags, 20)
  // Private command lines are only on this machine, so the text is matched here.
  const matches = (action: PastAction): boolean =>
    Object.values(rowOf(action))
      .join(' ')
      .toLowerCase()
      .includes(`${text ?? ''}`.toLowerCase())
  const { actions, ...coverage } = await findActions(session, query, matches, count)
  session.output.document({ actions, ...coverage })
  printRows(session, actions.map(rowOf), 'no actions match')
}

/** `roost history repeat ID`: runs a past command again, and exits with its status. */
export async function repeat(session: Session, [id = '']: readonly string[], flags: Flags): Promise<void> {
  const { output } = session
  const action = await findAction(session, id)
  const { args, directory } = repetitionOf(action)
  const needsConsent = directory === undefined && !flags['yes']
  if (flags['dryRun']) {
    output.document({ args, directory })
    return output.line(commandText(args))
  }
  if (directory !== undefined && !existsSync(directory))
    throw new RoostError('ENOENT', `the command ran in ${directory}, which no longer exists`, {
      hint: `run it yourself: ${commandText(args)}`,
    })
  // `rerun` asks by itself, because only it sees the job's command.
  const isRerun = args[0] === 'rerun'
  if (needsConsent && !isRerun) await confirmCommand(commandText(args), session.signal)
  output.progress(
    commandText(args) + (directory === undefined || directory === process.cwd() ? '' : `  (in ${directory})`),
  )
  const consent = needsConsent ? ['--confirm'] : flags['yes'] ? ['--yes'] : []
  session.exit(await runRoost(session, isRerun ? [...args, ...consent] : args, directory))
}

function rowOf({
  id,
  atMs,
  from,
  action,
  object,
  result,
  args,
  detail,
}: PastAction): Record<string, string | undefined> {
  return {
    id,
    time: timeText(atMs),
    from: from?.name,
    action: auditActionText(action),
    object,
    result,
    command: args ? commandText(args) : detail,
  }
}

async function findAction(session: Session, id: string): Promise<PastAction> {
  const isLast = id === '@last'
  const matches = (action: PastAction): boolean => isLast || action.id.startsWith(id)
  const { actions } = await findActions(session, isLast ? {} : { text: id }, matches, isLast ? 1 : 2)
  const hint = 'see `roost history` for the ids'
  if (actions.length > 1)
    throw new RoostError('ID_AMBIGUOUS', `"${id}" matches more than one of your actions`, { hint })
  if (!actions[0]) throw new RoostError('RECORD_NOT_FOUND', `your history has no action "${id}"`, { hint })
  return actions[0]
}

/** Returns the newest `count` matching commands. One command can have many records, so it may have to ask for more. */
async function findActions(
  session: Session,
  query: object,
  matches: (action: PastAction) => boolean,
  count: number,
): Promise<Omit<AuditReport, 'records'> & { actions: PastAction[] }> {
  const typed = readInvocations(session.stateDir ?? '')
  const self = await session.node()
  for (let wanted = Math.min(AUDIT_COUNT_MAX, 100 + 4 * count); ; wanted = AUDIT_COUNT_MAX) {
    const { records, ...coverage } = await readAudit<AuditReport>(session, '/vo/audit', {
      ...query,
      mine: 'true',
      count: wanted,
    })
    const groups = Map.groupBy(records, ({ node, command, id }) => `${node?.id} ${command ?? id}`)
    const actions = [...groups.values()].flatMap((group): PastAction[] => {
      const [first] = group
      if (!first) return []
      const same = group.filter(({ action }) => action === first.action)
      const id = (first.command ?? first.id).slice(0, 8)
      const own = first.node?.id === self ? typed.get(id) : undefined
      const action: PastAction = {
        ...first,
        ...(own && { args: [...own.args], directory: own.directory }),
        id,
        result: (same.at(-1) ?? first).result,
        objects: [...new Set(same.flatMap(({ object }) => object ?? []))],
      }
      return matches(action) ? [action] : []
    })
    if (actions.length > count || records.length < wanted || wanted === AUDIT_COUNT_MAX)
      return { actions: actions.slice(-count), ...coverage }
  }
}

/** Returns the command line that repeats an action. Throws `CONFLICT` if this machine cannot know it. */
export function repetitionOf(past: PastAction): { args: readonly string[]; directory?: string | undefined } {
  const { id, action, args, objects, directory, from } = past
  const [job = ''] = objects.length === 1 && action.startsWith('job.') ? objects : []
  const isJob = /^\w[\w.[\]-]*$/.test(job)
  const isTyped = args !== undefined && directory !== undefined
  // The grid has the job even if its directory is gone, or it was read from standard input.
  const needsGrid = !isTyped || !existsSync(directory) || (args[0] === 'submit' && args.includes('-'))
  if (action === 'job.submit' && isJob && needsGrid)
    return { args: ['rerun', job, ...(args?.[0] === 'submit' ? ['--detach'] : [])] }
  if (args && (isTyped || isPublic(args))) {
    // `@last` may mean another job by now.
    const namesJob = isJob && (action !== 'job.submit' || args[0] === 'rerun')
    return { args: args.map((arg) => (arg === '@last' && namesJob ? job : arg)), directory }
  }
  throw new RoostError(
    'CONFLICT',
    oneLine(`cannot repeat ${id} (${action}): this machine does not have its command line`),
    {
      hint: oneLine(
        `command lines that may contain secrets are not shared; repeat it on ${from?.name}, or type it again`,
      ),
    },
  )
}

/** Runs roost with this command's global flags and terminal, and returns its exit status. */
async function runRoost(
  { host, globals, signal }: Session,
  args: readonly string[],
  cwd: string | undefined,
): Promise<number> {
  const flags = Object.entries(globals).flatMap(([name, value]: [string, string | boolean]) => {
    if (typeof value === 'boolean') return value ? [`--${name}`] : []
    return [`--${name}=${name === 'context' ? value : resolve(value)}`]
  })
  // Using the signal installs the Ctrl-C handler, so this process waits while the child handles the interrupt.
  signal.throwIfAborted()
  const child = spawn(process.execPath, [host.entry, ...flags, ...args], { cwd, env: host.env, stdio: 'inherit' })
  const [status] = (await once(child, 'exit')) as [number | null]
  return status ?? EXIT.interrupted
}
