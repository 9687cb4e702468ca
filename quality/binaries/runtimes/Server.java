import java.io.BufferedReader;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;

/** n1 keeps each value in a file, and the other servers forward requests to it. */
public class Server {
    public static void main(String[] arguments) throws IOException {
        var listener = new ServerSocket(8080);
        while (true) {
            try (var socket = listener.accept()) {
                var line = receive(socket);
                send(socket, arguments[0].equals("1") ? perform(line.split(" ")) : forward(line));
            } catch (IOException error) {
                System.err.println(error);
            }
        }
    }

    static String perform(String[] words) throws IOException {
        var path = Path.of("/data", words[0]);
        if (words.length == 2) {
            Files.writeString(path, words[1]);
        }
        return Files.exists(path) ? Files.readString(path) : "";
    }

    static String forward(String line) throws IOException {
        try (var peer = new Socket("n1", 8080)) {
            send(peer, line);
            return receive(peer);
        }
    }

    static void send(Socket socket, String line) throws IOException {
        socket.getOutputStream().write((line + "\n").getBytes());
    }

    static String receive(Socket socket) throws IOException {
        var line = new BufferedReader(new InputStreamReader(socket.getInputStream())).readLine();
        if (line == null) {
            throw new EOFException();
        }
        return line;
    }
}
