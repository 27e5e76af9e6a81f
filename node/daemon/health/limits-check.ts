import { GROUP_COUNT_MAX } from '../../../overlay/index.ts'
import type { DoctorReply } from '../../api/index.ts'
import type { Vo } from '../../vo/index.ts'
import { countTicketsForOthers, TICKETS_FOR_OTHERS_MAX } from '../membership/index.ts'

/** The share of a limit at which the warning starts. */
const WARN_SHARE = 0.8
const DAY_MS = 86_400_000
const WARN_DAYS = 365

const NEW_GRID =
  'move to a new grid: save each volume with `roost fs export`, run `roost up --data DIR` with a new directory, invite the machines, and run `roost fs import`'

/** Warns about the limits that a grid approaches as it ages. */
export function checkLimits(
  vo: Pick<Vo, 'roster' | 'trust' | 'gridExpiresAtMs'>,
  { groupsCount, wallMs }: { readonly groupsCount: number; readonly wallMs: number },
): DoctorReply['checks'] {
  const { totalShare, memberShare } = vo.roster.usageOf(vo.trust.user)
  const limits = [
    {
      name: 'replica groups',
      share: groupsCount / GROUP_COUNT_MAX,
      what: `this machine's ${GROUP_COUNT_MAX} replica groups`,
      hint: 'remove volumes that you no longer need',
    },
    {
      name: 'roster size',
      share: totalShare,
      what: "the grid's space for tickets, admissions and logins",
      hint: `if one member has flooded it, run \`roost vo revoke --cascade NAME\`; otherwise ${NEW_GRID}`,
    },
    {
      name: 'your invitations',
      share: memberShare,
      what: 'your space in the roster',
      hint: 'let another member run `roost invite` on their machine',
    },
    {
      name: 'forwarded invitations',
      share: countTicketsForOthers(vo) / TICKETS_FOR_OTHERS_MAX,
      what: `the ${TICKETS_FOR_OTHERS_MAX} tickets that this machine issues for other members`,
      hint: 'those members can run `roost invite` on a node of their own',
    },
  ]
  const checks: DoctorReply['checks'] = limits
    .filter(({ share }) => share >= WARN_SHARE)
    .map(({ name, share, what, hint }) => ({
      name,
      state: 'warning',
      detail: `${Math.floor(100 * share)}% used of ${what}`,
      hint,
    }))
  const leftDays = Math.max(0, Math.ceil((vo.gridExpiresAtMs - wallMs) / DAY_MS))
  if (leftDays > WARN_DAYS) return checks
  const detail = `the grid's certificate expires in ${leftDays} ${leftDays === 1 ? 'day' : 'days'}, and cannot be renewed`
  return [...checks, { name: 'grid age', state: 'warning', detail, hint: `before then, ${NEW_GRID}` }]
}
