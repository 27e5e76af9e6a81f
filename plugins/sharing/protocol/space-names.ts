import { RoostError, type PeerId, type RegisteredKind } from '../../../overlay/index.ts'
import { DEFAULT_SPACE, OLD_DEFAULT_SPACE, SPACE_KIND, SPACE_NAMES_COUNT_MAX } from './limits.ts'

/** Where a space is stored. `member` selects a personal space, of which one group holds many. */
export interface SpaceAddress {
  readonly group: string
  readonly member?: PeerId | undefined
}

/** Returns a name of a space that is the same for all members. */
export function spaceNameOf({ group, member }: SpaceAddress): string {
  if (member !== undefined) return `@${member}`
  return group === DEFAULT_SPACE ? OLD_DEFAULT_SPACE : group
}

/** Returns the form in which a group takes a request for one of its spaces. */
export function directedTo<Request>(
  { member }: SpaceAddress,
  request: Request,
): Request | { readonly type: 'personal'; readonly member: PeerId; readonly request: Request } {
  return member === undefined ? request : { type: 'personal', member, request }
}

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

/** Registers `PERSONAL_GROUP`, which other spaces cannot crowd out. */
export const PERSONAL_NAMES: RegisteredKind = {
  name: SPACE_KIND,
  cannotCreate: (_, reason) => SPACE_NAMES.cannotCreate(DEFAULT_SPACE, reason),
}
