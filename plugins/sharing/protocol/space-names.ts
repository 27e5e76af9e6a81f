import { RoostError, type RegisteredKind } from '../../../overlay/index.ts'
import { SPACE_KIND, SPACE_NAMES_COUNT_MAX } from './limits.ts'

export const SPACE_NAMES: RegisteredKind = {
  name: SPACE_KIND,
  limit: {
    count: SPACE_NAMES_COUNT_MAX,
    error: () =>
      new RoostError('SPACE_FULL', `a grid has at most ${SPACE_NAMES_COUNT_MAX} space names, including removed ones`, {
        hint: 'reuse a name, or separate your objects by key prefix',
      }),
  },
  cannotCreate: (name, reason) =>
    new RoostError('GROUP_UNREACHABLE', `cannot tell whether space ${name} exists: ${reason}`, {
      hint: `start the other machines; if you are sure that none has it, an admin can run \`roost space create ${name} --force\``,
    }),
}
