import type { Command } from 'commander'
import type { Session } from './session.ts'

/** A command's flags by camel-case name. A switch is `true`, and a repeatable flag is a list. */
export type Flags = Readonly<Record<string, string | true | readonly string[] | undefined>>

/** A command's implementation. `program` is the root of the command tree. */
export type Action = (session: Session, args: readonly string[], flags: Flags, program: Command) => Promise<void>
