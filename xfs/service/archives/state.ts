import { Semaphore, type RoostError } from '../../../overlay/index.ts'

/** What all transfers to and from one archive share. */
export class ArchiveState {
  /** Held by the command that is finding out whether the credentials work. */
  readonly logins = new Semaphore(1)
  /** Set from when the archive rejects the credentials until a person asks for another attempt. */
  rejection: RoostError | undefined
  /** Since when failed recalls count, in Unix time. What was wrong before may have been corrected. */
  retriedMs = 0
  /** Whether the archive has shown that it keeps files. Its commands cannot change while the daemon runs. */
  isKeeping = false
  /** The room in the spool that running `get` commands may still fill. */
  reservedBytes = 0
}
