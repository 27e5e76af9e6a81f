export { JoinService, type Holders } from './join-service.ts'
export { isGridAddress, isLoginRequest, loginRequestFor, LoginService, memberInReply } from './login-service.ts'
export { loginTicketSigner, PendingLogin, withNodeProof, type CredentialSigner } from './pending-login.ts'
export { requestAdmission, ticketKeysOf } from './redemption.ts'
