export { destroyTicket, ticketVariables } from './unit-ticket.ts'
export type { KerberosTickets } from './tickets.ts'
export type { KerberosSettings } from './kinit.ts'

/** Loads the code that only a node with `plugins.aem.kerberos` needs. */
export const loadKerberos = (): Promise<typeof import('./tickets.ts')> => import('./tickets.ts')
