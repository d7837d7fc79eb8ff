import com.zaxxer.hikari.HikariDataSource;
import java.sql.SQLException;
import java.util.Locale;
import java.util.concurrent.locks.LockSupport;

/** What client.py does, through HikariCP with its defaults: Client.java URL STATEMENT... */
public class Client {
    static final long PAUSE_NANOS = 20_000_000;

    static void work(int number, HikariDataSource pool, String sql) {
        while (true) {
            String result = "ok";
            try (var connection = pool.getConnection(); var statement = connection.createStatement()) {
                statement.execute(sql);
            } catch (SQLException e) {
                result = "error";
            }
            System.out.println(String.format(Locale.ROOT, "%s %d %.6f", result, number, System.nanoTime() / 1e9));
            LockSupport.parkNanos(PAUSE_NANOS);
        }
    }

    public static void main(String[] arguments) {
        var pool = new HikariDataSource();
        pool.setJdbcUrl(arguments[0]);
        for (int i = 1; i < arguments.length; i++) {
            int number = i - 1;
            new Thread(() -> work(number, pool, arguments[number + 1])).start();
        }
    }
}
