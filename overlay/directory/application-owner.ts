import { RoostError } from '../error/index.ts'

/** The wildcard that matches any owner. */
export const ANY_OWNER = 'any'

/** The maximum number of owners listed in an error. */
const OWNERS_LISTED_COUNT_MAX = 10

/** Returns the error for an ambiguous name. Picking an owner arbitrarily would let any member hijack the name. */
export function ambiguousOwnerError(name: string, owners: readonly string[]): RoostError {
  return new RoostError('ID_AMBIGUOUS', `${owners.length} owners publish an application named ${name}`, {
    data: { owners: owners.slice(0, OWNERS_LISTED_COUNT_MAX) },
    hint: `specify the owner, as in \`${owners[0]}/${name}\` or \`${ANY_OWNER}/${name}\`; \`roost app find\` lists the owners`,
  })
}
