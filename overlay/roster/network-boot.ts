/**
 * The label of a ticket that a boot server gives to anyone on its LAN, together with the keys of the machines that use it.
 * A machine can drop its own labels, but the roster keeps those that its inviter has signed.
 */
export const NETWORK_BOOT_LABEL = 'NetworkBoot'

const LABEL = new RegExp(`^${NETWORK_BOOT_LABEL}=(?!\\s*false\\s*$)`, 'i')

/** Returns whether a ticket's labels, each `name=value`, give `NETWORK_BOOT_LABEL` any value but `false`. */
export function isForNetworkBoot(labels: readonly string[]): boolean {
  return labels.some((label) => LABEL.test(label))
}
