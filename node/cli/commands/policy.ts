import { readFile } from 'node:fs/promises'
import { text as textOf } from 'node:stream/consumers'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import type { PolicyReport } from '../../surface/index.ts'
import type { Flags } from '../action.ts'
import { get, send } from '../request.ts'
import type { Session } from '../session.ts'

/** `roost vo policy show`: prints only the policy on stdout, so that it can be edited and set again. */
export async function showPolicy(session: Session, _args: readonly string[], flags: Flags): Promise<void> {
  const report = await get<PolicyReport>(session, '/vo/policy')
  session.output.document(report)
  const text = flags['schema'] ? report.schema : report.text
  if (text === '') session.output.progress('the grid has no policy: nothing is forbidden')
  else for (const line of text.trimEnd().split('\n')) session.output.line(line)
}

/** Implements `roost vo policy set FILE`. */
export async function setPolicy(session: Session, [file]: readonly string[]): Promise<void> {
  const text = await (file === '-' ? textOf(process.stdin) : readFile(file!, 'utf8')).catch((cause: Error) => {
    throw new RoostError('USAGE', `${file} cannot be read: ${cause.message}`, { cause })
  })
  try {
    await put(session, text)
  } catch (thrown) {
    const { code, message, hint, line, column = 1 } = asRoostError(thrown)
    if (line === undefined) throw thrown
    throw new RoostError(code, `${file}:${line}:${column}: ${message}`, {
      cause: thrown,
      hint,
      file: file!,
      line,
      column,
    })
  }
}

/** Implements `roost vo policy clear`. */
export function clearPolicy(session: Session): Promise<void> {
  return put(session, '')
}

async function put(session: Session, text: string): Promise<void> {
  session.output.document(await send<PolicyReport>(session, 'PUT', '/vo/policy', { text }))
  session.output.progress('policy applied; other nodes receive it within seconds, or when they come back online')
}
