export { decodeSigned, encodeSigned, requireAdmin, signedText } from './signed-request.ts'
