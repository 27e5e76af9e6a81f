export { ChildApi } from './child-api.ts'
export { ParentSocket } from './parent-socket.ts'
