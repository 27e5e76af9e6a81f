import type { CommandContext } from '../../overlay/contract/index.ts'

type Memory = Pick<CommandContext, 'last'>

/** Remembers that a service name is the user's, so that it does not lead to another member's while theirs is down. */
export function noteOwnService({ last }: Memory, name: string): void {
  last.set(`service ${name}`, 'me')
}

export function isOwnService({ last }: Memory, name: string): boolean {
  return last.get(`service ${name}`) !== undefined
}
