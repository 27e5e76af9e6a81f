import type { Caller, Host } from '../../../overlay/contract/index.ts'
import { VIEWER_HEADER } from './statement-header.ts'

/** A request's caller and, if that is a node, the member for whom it claims to read. */
export interface Viewing {
  readonly caller: Caller
  readonly viewer?: string | undefined
}

type Trust = Pick<Host['trust'], 'members' | 'handovers'>

/** Returns a test of whether the member behind a request may see why the jobs of an owner failed. */
export function failureAccess(trust: Trust, { caller, viewer }: Viewing): (owner: string) => boolean {
  const isProven = viewer !== undefined && caller.peer !== undefined && trust.members?.usesNode?.(viewer, caller.peer)
  const member = isProven ? viewer : caller.member?.id
  return (owner) => seesFailures(trust, member, owner)
}

/** Returns whether a member is a job's owner, the owner's heir or an admin. */
export function seesFailures(trust: Trust, member: string | undefined, owner: string): boolean {
  if (member === undefined) return false
  return (
    member === owner || member === trust.handovers?.().get(owner)?.heir || trust.members?.get(member)?.role === 'admin'
  )
}

/** Returns the headers with which another node answers as it would this caller. */
export function viewerHeaders(caller: Caller | undefined): Record<string, string> {
  return caller?.member ? { [VIEWER_HEADER]: caller.member.id } : {}
}
