export { registerReservations } from './register.ts'
