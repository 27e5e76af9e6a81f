import { RoostError } from '../../overlay/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { READ_ACTION, submittedIdOf } from '../protocol/index.ts'

/** How long a signed read request is reused. Nodes accept it for 5 minutes. */
const SIGNED_MS = 180_000

export type ReadingContext = Pick<CommandContext, 'fetch' | 'node' | 'sign'>

interface Signed {
  readonly headers: Promise<Readonly<Record<string, string>>>
  /** By the wall clock, which keeps running while a laptop sleeps. */
  readonly atMs: number
}

/** Caches signed read requests by command and job id. A command has one entry for each job that it names. */
const signatures = new WeakMap<CommandContext['sign'], Map<string, Signed>>()

/**
 * Returns the headers that let a job's owner read its private data. The signature is cached, and shared by all elements
 * of an array. Returns no headers if the user is not a member of the grid.
 */
export function readingHeaders(context: ReadingContext, jobId: string): Promise<Readonly<Record<string, string>>> {
  const id = submittedIdOf(jobId)
  const signed = signatures.get(context.sign) ?? new Map<string, Signed>()
  signatures.set(context.sign, signed)
  const before = signed.get(id)
  if (before !== undefined && Math.abs(Date.now() - before.atMs) < SIGNED_MS) return before.headers
  const headers = sign(context, id)
  signed.set(id, { headers, atMs: Date.now() })
  // Do not cache a failure.
  headers.catch(() => signed.delete(id))
  return headers
}

async function sign(context: ReadingContext, id: string): Promise<Readonly<Record<string, string>>> {
  try {
    const [{ encodeStatement }, statement] = await Promise.all([
      import('./statement.ts'),
      context.node().then((via) => context.sign(READ_ACTION, { jobId: id, via })),
    ])
    return { 'roost-statement': Buffer.from(encodeStatement(statement)).toString('base64') }
  } catch (thrown) {
    if (thrown instanceof RoostError && thrown.code === 'NOT_MEMBER') return {}
    throw thrown
  }
}
