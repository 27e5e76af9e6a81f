import { existsSync } from 'node:fs'
import { z } from 'zod'
import type { Host, SignedStatement } from '../../../../overlay/contract/index.ts'
import { asRoostError, type Attributes } from '../../../../overlay/index.ts'
import { profilesSchema, type Machine, type NodeProfile } from '../../profile/index.ts'
import { encodeSigned } from '../../../../lib/common/signing/index.ts'
import { enrollmentPathOf, type Target } from '../agent/index.ts'
import { askNode } from '../peers.ts'

const replySchema = z.object({
  machines: z.tuple([
    z.object({
      state: z.enum(['enrolled', 'not-enrolled']),
      attributes: z.record(z.string(), z.union([z.string(), z.number(), z.boolean(), z.array(z.string())])),
      version: z.int(),
      sources: profilesSchema,
    }),
  ]),
})

export function isEnrolled(host: Host): boolean {
  return existsSync(enrollmentPathOf(host))
}

/** Returns what `where` sees: the static attributes, without those that the current profile adds. */
export function ownAttributes({ management, nodes, runtime }: Host): Attributes {
  return management?.ownAttributes() ?? nodes.get(runtime.self)?.attributes ?? {}
}

export function describeSelf(host: Host, { id, name }: Target, cached: NodeProfile | undefined): Machine {
  const { version = 0, sources = [] } = cached ?? {}
  const state = isEnrolled(host) ? 'enrolled' : 'not-enrolled'
  return { id, name, state, attributes: ownAttributes(host), version, sources }
}

/** Asks a machine for its profile. One that is down or not enrolled is described by its last known attributes. */
export async function describePeer(
  host: Host,
  target: Target,
  signed: SignedStatement,
  attributes: Attributes | undefined,
): Promise<Machine> {
  const { id, name } = target
  const known = { id, name, attributes, version: 0, sources: [] }
  if (target.isEnrolled === false) return { ...known, state: 'not-enrolled' }
  if (!target.isUp) return { ...known, state: 'unreachable', error: `${name} is down` }
  try {
    const { data } = replySchema.safeParse(await askNode(host, id, '/profile/reads', encodeSigned(signed)))
    return data ? { id, name, ...data.machines[0] } : { ...known, state: 'unreachable', error: 'invalid reply' }
  } catch (error) {
    return { ...known, state: 'unreachable', error: asRoostError(error).message }
  }
}
