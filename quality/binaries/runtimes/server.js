// n1 keeps each value in a file, and the other servers forward requests to it.
"use strict";

const fs = require("node:fs/promises");
const net = require("node:net");
const readline = require("node:readline");

net.createServer((socket) => {
  socket.on("error", console.error);
  if (process.argv[2] !== "1") {
    const peer = net.connect(8080, "n1").on("error", () => socket.destroy());
    socket.pipe(peer).pipe(socket);
    return;
  }
  readline.createInterface({ input: socket }).once("line", async (line) => {
    const [key, value] = line.split(" ");
    const path = `/data/${key}`;
    if (value) await fs.writeFile(path, value);
    socket.end(`${await fs.readFile(path, "utf8").catch(() => "")}\n`);
  });
}).listen(8080);
