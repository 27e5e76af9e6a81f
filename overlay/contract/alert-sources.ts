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

/** `between` means that an alert would stay as it is, and `unknown` that the condition has no value. */
export interface AlertVerdict {
  readonly verdict: 'holds' | 'clear' | 'between' | 'unknown'
  /** The values that the condition has read, or what is wrong with it. */
  readonly detail: string
}

/** The `roost.alert-conditions` service, which reports on this machine. */
export interface AlertConditions {
  /** Evaluates the two expressions of an alert rule. */
  check(condition: { readonly when: string; readonly clear?: string | undefined }): Promise<AlertVerdict>
  /** Returns whether an alert is firing and not silenced. Only built-in rules and those of admins count. */
  checkAlert(name: string): Promise<AlertVerdict>
}
