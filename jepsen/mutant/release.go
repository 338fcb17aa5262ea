package mutant

// LastRelease is the commit of the newest release, 0.7.0, from which runs upgrade. A cluster that it has founded has level 7.
const LastRelease = "1327813f73593a3aee4ff28b3584c51e0639d779"
