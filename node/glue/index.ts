export { glueEntries, type GlueGrid, type GlueMachine } from './glue2.ts'
export { formatLdif, type LdapEntry } from './ldif.ts'
