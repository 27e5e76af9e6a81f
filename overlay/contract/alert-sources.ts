import type { Attributes } from '../attributes/index.ts'
import type { PeerId } from '../env/index.ts'

/** The `roost.mail` service. */
export interface MailSetting {
  /** The shell command that sends a message, if the machine's owner has set one. */
  readonly command: string | undefined
}

/** The `roost.volume-status` service. It answers from memory. */
export interface VolumeStatus {
  /** Lists the volumes whose catalog this node leads. A removed one has no replicas, and an unchecked one no attributes. */
  led(): readonly {
    readonly name: string
    readonly replicas: readonly PeerId[]
    readonly attributes?: Attributes | undefined
  }[]
}
