import type { Caller } from '../../../overlay/contract/index.ts'
import { requireInviter, RoostError } from '../../../overlay/index.ts'
import type { PermissionsReport } from '../../api/index.ts'
import { requireRole, type Vo } from '../../vo/index.ts'

/** Runs the checks of the routes that need a role, so that a client can explain a refusal before the user tries. */
export function permissionsOf(vo: Vo, caller: Caller): PermissionsReport {
  const member = caller.member ?? vo.member
  return {
    member: refusalOf(() => requireRole(vo.roster.view, member, 'member')),
    invite: refusalOf(() => {
      requireRole(vo.roster.view, member, 'member')
      requireInviter(vo.roster.view, member?.id ?? '')
    }),
    admin: refusalOf(() => {
      requireRole(vo.roster.view, member, 'admin')
      if (caller.via === 'guest')
        throw new RoostError('DENIED', "you cannot administer the grid through another user's daemon", {
          hint: 'use a machine on which you run the daemon',
        })
      vo.admin.requireCanSign()
    }),
  }
}

function refusalOf(check: () => void): PermissionsReport['admin'] {
  try {
    check()
    return undefined
  } catch (thrown) {
    if (!(thrown instanceof RoostError)) throw thrown
    return { code: thrown.code, message: thrown.message, hint: thrown.hint }
  }
}
