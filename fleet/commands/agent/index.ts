export { registerActions, registerEnrollment } from './register.ts'
