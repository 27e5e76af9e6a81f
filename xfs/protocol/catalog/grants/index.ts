export { confine, confineChange } from './confinement.ts'
export { acceptGrant, endGrant } from './grant-commands.ts'
