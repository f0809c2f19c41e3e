// A BullMQ producer or worker: bullmq.cjs produce|work. Prints the id of each job that is accepted, or done.
const { randomBytes, randomUUID } = require("node:crypto");
const { Queue, Worker } = require("bullmq");

const JOB_BYTES = 32 << 10;
const connection = { host: "127.0.0.1", port: Number(process.env.REDIS_PORT) };

async function produce() {
  const queue = new Queue("jobs", { connection });
  for (let sent = 0; sent < Number(process.env.OFFERED_BYTES); sent += JOB_BYTES) {
    const id = randomUUID();
    try {
      await queue.add("job", { id, payload: randomBytes(JOB_BYTES / 2).toString("hex") }, { removeOnComplete: true });
    } catch (error) {
      if (!error.message.includes("maxmemory")) throw error;
      console.log("refused");
      break;
    }
    console.log(`ok ${id}`);
  }
  await queue.close();
}

if (process.argv[2] === "produce") {
  produce();
} else {
  new Worker("jobs", async (job) => console.log(`ok ${job.data.id}`), { connection });
}
