export { IdentityGuard } from './guard.ts'
