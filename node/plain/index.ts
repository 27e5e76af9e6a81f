export { signRequest, type JsonObject } from './signing.ts'
